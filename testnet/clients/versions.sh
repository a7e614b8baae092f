# shellcheck shell=sh disable=SC2034
# The versions of the Ethereum clients that the scripts beside this file install. They are fixed, so that a client's new
# release cannot fail a run. suites/package.json has the versions of Foundry's other tools, Hardhat and the contracts.
anvil_package=@foundry-rs/anvil@1.7.1
ethers_package=ethers@6.18.0
playwright_package=playwright-core@1.66.1
solc_package=solc@0.8.39
subsquid_package=@subsquid/evm-processor@1.27.3
viem_package=viem@2.58.15
web3_package=web3==8.0.0
