// SPDX-License-Identifier: MIT
pragma solidity ^0.8.24;

import {Clones} from "@openzeppelin/contracts/proxy/Clones.sol";
import {ERC1967Proxy} from "@openzeppelin/contracts/proxy/ERC1967/ERC1967Proxy.sol";
import {BeaconProxy} from "@openzeppelin/contracts/proxy/beacon/BeaconProxy.sol";
import {UpgradeableBeacon} from "@openzeppelin/contracts/proxy/beacon/UpgradeableBeacon.sol";
import {console2} from "forge-std/console2.sol";
import {console} from "hardhat/console.sol";
import {LibClone} from "solady/src/utils/LibClone.sol";
import {SafeTransferLib} from "solady/src/utils/SafeTransferLib.sol";

/// The function is external, so the library is deployed separately and linked.
library Prices {
    enum Tariff {
        Single,
        Double
    }

    function total(uint256 items, Tariff tariff) external pure returns (uint256) {
        return tariff == Tariff.Double ? 2 * items : items;
    }
}

contract Shop {
    uint256 public immutable stock;

    event Sold(uint256 items);

    error OutOfStock(uint256 wanted, uint256 left);

    constructor(uint256 stock_) {
        stock = stock_;
    }

    function buy(uint256 items) external {
        console.log("%d items cost %d", items, Prices.total(items, Prices.Tariff.Double));
        if (items > stock) revert OutOfStock(items, stock);
        emit Sold(items);
    }

    /// The shop has no money. The library raises its error in assembly, so the shop's ABI lacks that error.
    function refund(uint256 amount) external {
        console2.log("refunding %d wei", amount);
        SafeTransferLib.safeTransferETH(msg.sender, amount);
    }
}

/// Puts a shop behind each kind of proxy.
contract Branches {
    event Opened(address shop, address proxy, address beaconProxy, address clone, address soladyClone);

    constructor(address shop) {
        bytes memory firstCall = abi.encodeCall(Shop.buy, 0);
        address proxy = address(new ERC1967Proxy(shop, firstCall));
        address beacon = address(new UpgradeableBeacon(shop, msg.sender));
        address beaconProxy = address(new BeaconProxy(beacon, firstCall));
        emit Opened(shop, proxy, beaconProxy, Clones.clone(shop), LibClone.clone(shop));
    }
}
