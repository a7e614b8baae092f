#![no_main]

synod_libfuzzer::fuzz!(payment_lists);
