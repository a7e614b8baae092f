#![no_main]

synod_libfuzzer::fuzz!(consensus_messages);
