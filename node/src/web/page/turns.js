// Coalesces updates that are requested faster than they complete.

/**
 * Wraps `act` so that only one run is active. Requests during a run cause one further run. Errors are ignored, and
 * the next request tries again.
 */
export function inTurns(act) {
  let [isBusy, isAsked] = [false, false];
  return async () => {
    isAsked = true;
    if (isBusy) return;
    isBusy = true;
    while (isAsked) {
      isAsked = false;
      await act().catch(() => {});
    }
    isBusy = false;
  };
}
