import type { Receiver } from "../../contract/api/notify-types.ts";
import type { KnownFinding } from "../../contract/api/skep-types.ts";
import type { Check } from "./check.ts";

function findingsOf(receiver: Receiver): readonly KnownFinding[] {
  const { ID, Name = ID, Host, Heartbeat, Delivery } = receiver;
  const common = {
    Level: "warning",
    Subject: { Kind: "receiver", ID, Name },
    Next: `swarm notify test ${Name}`,
  } as const;
  const failing: KnownFinding = {
    ...common,
    Code: "receiver-failing",
    Cause: `${Heartbeat ? "heartbeats" : "notifications"} do not reach receiver ${Name} at ${Host}`,
    Evidence: Delivery?.Error ?? "",
  };
  const lost: KnownFinding = {
    ...common,
    Code: "notifications-lost",
    Cause: `receiver ${Name} at ${Host} has refused notifications`,
    Evidence: `${Delivery?.Lost} refused and lost. A successful test clears this`,
  };
  return [...(Delivery?.Failing ? [failing] : []), ...(Delivery?.Lost ? [lost] : [])];
}

/** Finds receivers of notifications that keep failing, or have refused some for good. */
export const receivers: Check = ({ receivers: all = [] }) => ({
  passed: all.length > 0 ? `receivers (${all.length})` : "",
  findings: all.flatMap(findingsOf),
});
