// SPDX-License-Identifier: MIT
pragma solidity ^0.8.24;

import {Council, Deed, Gold} from "../contracts/Suite.sol";

interface Vm {
    function startBroadcast() external;
    function stopBroadcast() external;
}

contract Deploy {
    Vm private constant VM = Vm(address(uint160(uint256(keccak256("hevm cheat code")))));
    bool public constant IS_SCRIPT = true;

    function run() external {
        VM.startBroadcast();
        Gold gold = new Gold();
        // With a salt, forge goes through the CREATE2 deployer.
        new Council{salt: bytes32(uint256(1))}(gold);
        new Deed().mint(msg.sender, 7);
        gold.delegate(msg.sender);
        VM.stopBroadcast();
    }
}
