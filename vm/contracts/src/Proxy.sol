// SPDX-License-Identifier: MIT OR Apache-2.0
pragma solidity ^0.8.28;

/// A transparent proxy with the slots of EIP-1967: it runs its implementation's code on its own storage.
/// The admin's calls are not forwarded. Their data is one word, the address of the next implementation.
contract Proxy {
    event Upgraded(address indexed implementation);

    bytes32 private constant IMPLEMENTATION = bytes32(uint256(keccak256("eip1967.proxy.implementation")) - 1);
    bytes32 private constant ADMIN = bytes32(uint256(keccak256("eip1967.proxy.admin")) - 1);

    struct Slot {
        address value;
    }

    constructor(address implementation, address admin) {
        slot(ADMIN).value = admin;
        upgrade(implementation);
    }

    fallback() external payable {
        if (msg.sender == slot(ADMIN).value) return upgrade(abi.decode(msg.data, (address)));
        (bool succeeded, bytes memory output) = slot(IMPLEMENTATION).value.delegatecall(msg.data);
        assembly {
            if succeeded { return(add(output, 32), mload(output)) }
            revert(add(output, 32), mload(output))
        }
    }

    function upgrade(address implementation) private {
        require(implementation.code.length > 0, "the implementation has no code");
        slot(IMPLEMENTATION).value = implementation;
        emit Upgraded(implementation);
    }

    function slot(bytes32 position) private pure returns (Slot storage found) {
        assembly { found.slot := position }
    }
}
