// SPDX-License-Identifier: MIT
pragma solidity ^0.8.24;

import {Branches, Shop} from "../contracts/Shop.sol";

interface Vm {
    function startBroadcast() external;
}

contract Deploy {
    bool public constant IS_SCRIPT = true;

    function run() external {
        Vm(address(uint160(uint256(keccak256("hevm cheat code"))))).startBroadcast();
        new Branches(address(new Shop(5)));
    }
}
