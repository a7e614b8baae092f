// SPDX-License-Identifier: MIT OR Apache-2.0
pragma solidity ^0.8.28;

import {IToken} from "./Exchange.sol";

/// A swap with the work that large exchanges do: reserves packed into one slot, a lock in storage, a fee of
/// 0.3 %, a check of the product against both real balances, and cumulative prices for oracles.
///
/// Only for benchmarks: the tokens that it holds at the start cannot be withdrawn.
contract Pair {
    event Swapped(address indexed trader, uint256 side, uint256 given, uint256 received);
    event Reserves(uint256 reserve0, uint256 reserve1);

    IToken[2] private tokens;
    uint112 private reserve0;
    uint112 private reserve1;
    uint32 private updatedAt;
    uint256[2] public cumulativePrices;
    uint256 private lock = 1;

    constructor(IToken token0, IToken token1) {
        tokens = [token0, token1];
        record(token0.balanceOf(address(this)), token1.balanceOf(address(this)));
    }

    /// Gives `amount` of token number `side`, which must be approved before, for at least `least` of the other.
    function swap(uint256 side, uint256 amount, uint256 least) external returns (uint256 received) {
        require(lock == 1, "reentered");
        lock = 2;
        uint256[2] memory reserves = [uint256(reserve0), reserve1];
        uint256 counted = amount - (amount * 3 + 999) / 1000;
        received = (counted * reserves[1 - side]) / (reserves[side] + counted);
        require(received >= least, "too little");
        move(tokens[side], abi.encodeCall(IToken.transferFrom, (msg.sender, address(this), amount)));
        move(tokens[1 - side], abi.encodeCall(IToken.transfer, (msg.sender, received)));
        uint256[2] memory held = [tokens[0].balanceOf(address(this)), tokens[1].balanceOf(address(this))];
        require((held[side] + counted - amount) * held[1 - side] >= reserves[0] * reserves[1], "the product fell");
        unchecked {
            uint32 elapsed = uint32(block.timestamp) - updatedAt;
            for (uint256 n = 0; n < 2; n++) cumulativePrices[n] += ((reserves[1 - n] << 112) / reserves[n]) * elapsed;
        }
        record(held[0], held[1]);
        emit Swapped(msg.sender, side, amount, received);
        lock = 1;
    }

    function record(uint256 held0, uint256 held1) private {
        require((held0 | held1) >> 112 == 0, "a reserve is too large");
        (reserve0, reserve1, updatedAt) = (uint112(held0), uint112(held1), uint32(block.timestamp));
        emit Reserves(held0, held1);
    }

    /// Some tokens return nothing from a transfer.
    function move(IToken token, bytes memory data) private {
        (bool succeeded, bytes memory output) = address(token).call(data);
        require(succeeded && (output.length == 0 || abi.decode(output, (bool))), "a transfer failed");
    }
}
