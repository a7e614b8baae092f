#![no_main]

synod_libfuzzer::fuzz!(peer_protocols);
