import { ago } from "../../lib/ago.ts";
import type { Receiver } from "../../contract/api/notify-types.ts";
import { OBJECT, type Listing, type Row } from "./listing.ts";

export const RECEIVER_LISTING: Listing<Receiver> = {
  table: "{{.ID}}\t{{.Name}}\t{{.Kind}}\t{{.Host}}\t{{.Result}}\t{{.Since}}",
  headers: {
    ID: "ID",
    Name: "NAME",
    Kind: "KIND",
    Host: "HOST",
    Result: "LAST RESULT",
    Since: "SINCE",
    CreatedAt: "CREATED",
  },
  quiet: "{{.ID}}",
  wide: { TEAM: ({ Team = "" }) => Team, CREATED: (receiver) => receiver.CreatedAt },
};

function resultOf({ Delivery }: Receiver): string {
  if (!Delivery) return "nothing sent yet";
  const result = Delivery.Error === undefined ? "ok" : `failed: ${Delivery.Error}`;
  return Delivery.Lost ? `${result} (${Delivery.Lost} lost)` : result;
}

/** Rows in the server's order, the oldest first. */
export function receiverRows(receivers: readonly Receiver[], now: number): readonly Row[] {
  return receivers.map((receiver) => ({
    [OBJECT]: receiver,
    ID: receiver.ID,
    Name: receiver.Name ?? "",
    Kind: receiver.Heartbeat ? "heartbeat" : (receiver.Format ?? "webhook"),
    Host: receiver.Host,
    Result: resultOf(receiver),
    Since: receiver.Delivery ? ago(receiver.Delivery.Since, now) : "",
    CreatedAt: ago(receiver.CreatedAt, now),
  }));
}
