// Explains why a transaction or a call failed. The node selects the call in which the failure began (`cause` in
// `synod_trace`), with the same function as `synod chain tx`.
//
// If a contract reverts with its own error after its last call failed, both errors are shown, although they
// may be unrelated. If an inner call ran out of gas because its caller passed on only part of the gas, the
// text says so, because a higher gas limit may not help. A custom error that no known ABI declares is shown
// as its selector and data.

import { prepareDecoding } from "./catalogue.js";
import { make } from "./dom.js";
import { readError } from "./interfaces.js";
import { account } from "./names.js";
import { plain } from "./text.js";
import { codeOf } from "./trace.js";
import { reading } from "./values.js";

/** How many hex digits of an unknown error's data are shown. A receipt holds no more. */
const MAX_DIGITS = 2048;

/** The summary rows that explain a failed transaction. `trace` is an error if the node could not trace it. */
export async function failureFacts({ transaction, receipt, height }, trace) {
  const reasonRow = (...reason) => ["Reason", make("span", { class: "bad" }, reason)];
  const hasRevertData = receipt.output !== "0x";
  await prepareDecoding([{ address: transaction.to, data: receipt.output }], height);
  if (trace instanceof Error) {
    return [
      reasonRow(hasRevertData ? failureReason(transaction.to, receipt) : `unknown: ${plain(trace.message)}`),
    ];
  }
  const cause = trace.calls[trace.cause];
  if (!cause || cause.depth === 0)
    return [reasonRow(failureReason(transaction.to, { output: receipt.output, reason: trace.reason }))];

  // A call that used none of its gas never started, for example because its caller lacked the funds.
  const neverStarted = Number(cause.gas) > 0 && Number(cause.gas_used) === 0;
  const origin = neverStarted ? trace.calls[cause.parent] : cause;
  const [contract] = await prepareDecoding([{ ...codeOf(origin), data: cause.output }], height);
  const innerReason = failureReason(origin.code_address, cause, contract);
  // A receipt holds only the beginning of long revert data.
  if (cause.output.startsWith(receipt.output))
    return [reasonRow(innerReason), ["Failed in", callTarget(origin, contract)]];
  return [
    reasonRow(failureReason(transaction.to, receipt)),
    ["Inner failure", callTarget(origin, contract), ": ", make("span", { class: "bad" }, innerReason)],
  ];
}

/** The message for a simulated call to `address` that has failed. */
export async function callFailure(address, result) {
  await prepareDecoding([{ address, data: result.output }]);
  return [make("span", { class: "bad" }, "The call failed: "), failureReason(address, result)];
}

/** Describes the failure of a call to `address`, given the node's reason and the revert data. */
export function failureReason(address, { reason, output }, contract) {
  if (reason) return make("bdi", null, plain(reason));
  if (output === "0x") return "the contract gives no reason";
  const decoded = readError(address, output, contract);
  if (decoded) return reading(decoded);
  const data = output.slice(10);
  return make(
    "span",
    null,
    "unknown error ",
    make("span", { class: "code" }, output.slice(0, 10)),
    data && [" with data ", make("span", { class: "code raw" }, `0x${plain(data, MAX_DIGITS)}`)],
  );
}

/** The contract whose code a call ran and, for a delegate call, the account whose storage it used. */
export function callTarget({ address, code_address: code }, contract) {
  if (code === address) return account(address, contract);
  // A label for the storage's account would only repeat the code's name.
  return [account(code, contract), make("span", { class: "quiet" }, " (for ", account(address, null), ")")];
}
