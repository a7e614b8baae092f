const { loadFixture, mine, setBalance, time } = require("@nomicfoundation/hardhat-network-helpers");
const { expect } = require("chai");
const { ethers, network } = require("hardhat");

const rpc = (method, ...params) => network.provider.send(method, params);
const deploy = () => ethers.deployContract("Auction");

describe("an auction", () => {
  let auction;
  let endsAt;
  let bidders;
  beforeEach(async () => {
    auction = await loadFixture(deploy);
    endsAt = await auction.endsAt();
    bidders = await ethers.getSigners();
    expect(await auction.highest()).to.equal(0);
  });

  it("takes a bid of the twentieth account", async () => {
    const bid = auction.connect(bidders[19]).bid({ value: 5 });
    await expect(bid).to.emit(auction, "Bid").withArgs(bidders[19].address, 5);
    await expect(bid).to.changeEtherBalance(bidders[19], -5);
  });

  it("takes a bid in its last second, and none afterwards", async () => {
    await time.setNextBlockTimestamp(endsAt - 1n);
    await auction.bid({ value: 1 });
    expect(await auction.secondsLeft()).to.equal(1);
    await expect(auction.bid.estimateGas({ value: 2 })).to.be.revertedWithCustomError(auction, "Ended");
    await expect(auction.bid({ value: 2 })).to.be.revertedWithCustomError(auction, "Ended").withArgs(endsAt);
  });

  it("includes a bid that reverts", async () => {
    const before = await time.latestBlock();
    await expect(auction.bid({ gasLimit: 100000 })).to.be.revertedWith("too low");
    expect(await time.latestBlock()).to.equal(before + 1);
  });

  it("orders the bids of one block by their tips", async () => {
    await rpc("evm_setAutomine", false);
    try {
      const hashes = [];
      for (const tip of [1, 2]) {
        const terms = { value: tip, gasLimit: 100000, maxPriorityFeePerGas: tip };
        hashes.unshift((await auction.connect(bidders[tip]).bid(terms)).hash);
      }
      await mine();
      expect([...(await ethers.provider.getBlock("latest")).transactions]).to.deep.equal(hashes);
    } finally {
      await rpc("evm_setAutomine", true);
    }
  });

  it("can be given money, although it has no receive function", async () => {
    await setBalance(auction.target, 9);
    expect(await ethers.provider.getBalance(auction)).to.equal(9);
  });

  it("ends after 600 blocks of twenty minutes", async () => {
    await mine(600, { interval: 1200 });
    await expect(auction.secondsLeft()).to.be.revertedWithPanic(0x11);
  });

  // Hardhat Network, on which this suite passes too, has no certificates.
  afterEach(async () => {
    if (network.name !== "localhost") return;
    for (let height = await time.latestBlock(); height > 0; height--) {
      expect((await rpc("synod_certificate", height)).height).to.equal(height);
    }
  });
});
