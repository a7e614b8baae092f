#![no_main]

synod_libfuzzer::fuzz!(transactions);
