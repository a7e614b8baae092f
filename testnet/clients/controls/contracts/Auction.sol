// SPDX-License-Identifier: MIT
pragma solidity ^0.8.28;

contract Auction {
    error Ended(uint256 time);
    event Bid(address bidder, uint256 amount);

    uint256 public immutable endsAt = block.timestamp + 7 days;
    uint256 public highest;

    function bid() external payable {
        if (block.timestamp >= endsAt) revert Ended(endsAt);
        require(msg.value > highest, "too low");
        highest = msg.value;
        emit Bid(msg.sender, msg.value);
    }

    function secondsLeft() external view returns (uint256) {
        return endsAt - block.timestamp;
    }
}
