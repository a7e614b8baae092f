#![no_main]

synod_libfuzzer::fuzz!(rpc_responses);
