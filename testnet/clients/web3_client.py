"""What an application with web3.py does."""

import json
import os
import time

from web3 import Web3
from web3.exceptions import ContractCustomError, ContractLogicError

web3 = Web3(Web3.HTTPProvider(os.environ["RPC"]))
# The third account that Hardhat and anvil fund; its key is public.
account = web3.eth.account.from_key("0x5de4111afa1a4b94908f83103eb1f1706367c2e68ca870fc3fb9a804cdab365a")
with open("Notes.json") as file:
    notes = json.load(file)


def send(transaction):
    raw = account.sign_transaction(transaction).raw_transaction
    receipt = web3.eth.wait_for_transaction_receipt(web3.eth.send_raw_transaction(raw), poll_latency=0.1)
    assert receipt.status == 1
    return receipt


def head():
    nonce = web3.eth.get_transaction_count(account.address, "pending")
    return {"from": account.address, "nonce": nonce, "chainId": web3.eth.chain_id}


created = send(web3.eth.contract(abi=notes["abi"], bytecode=notes["bytecode"]).constructor().build_transaction(head()))
contract = web3.eth.contract(address=created.contractAddress, abi=notes["abi"])
events = contract.events.Noted.create_filter(from_block="latest")
blocks, pending = web3.eth.filter("latest"), web3.eth.filter("pending")
noted = send(contract.functions.note("hello").build_transaction(head()))
send(dict(head(), to=account.address, value=5, gas=21_000, gasPrice=web3.eth.gas_price))
time.sleep(0.5)
assert [event.args.text for event in events.get_new_entries()] == ["hello"]
assert blocks.get_new_entries() and pending.get_new_entries()

for text, kind in (("x" * 30, ContractCustomError), ("", ContractLogicError)):
    try:
        contract.functions.note(text).call({"from": account.address})
    except kind:
        continue
    raise AssertionError(f"note({text!r}) did not fail")
assert contract.functions.count().call() == 1
assert len(contract.events.Noted.get_logs(from_block=0)) == 1
for tag in ("latest", "pending", "safe", "finalized", "earliest"):
    assert web3.eth.get_block(tag, True) is not None
assert web3.eth.get_transaction(noted.transactionHash).hash == noted.transactionHash
assert len(web3.eth.get_block_receipts(noted.blockNumber)) == 1
assert web3.eth.fee_history(4, "latest", [10, 90]).baseFeePerGas
paid = web3.eth.send_transaction({"from": web3.eth.accounts[5], "to": account.address, "value": 1})
assert web3.eth.wait_for_transaction_receipt(paid, poll_latency=0.1).status == 1
print("web3.py: all as expected")
