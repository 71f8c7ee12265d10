import type { Origin, Change, ChangeProof } from "../../contract/api/skep-types.ts";
import { ago } from "../../lib/ago.ts";
import { OBJECT, type Listing, type Row } from "./listing.ts";

export const CHANGE_LISTING: Listing<Change> = {
  table: "{{.Version}}\t{{.When}}\t{{.Who}}\t{{.Change}}\t{{.Fields}}",
  headers: {
    Version: "VERSION",
    When: "WHEN",
    Who: "WHO",
    Change: "CHANGE",
    Fields: "FIELDS",
    Time: "TIME",
    Action: "ACTION",
    Kind: "KIND",
    ID: "ID",
    Name: "NAME",
    Node: "NODE",
    Verb: "REQUEST",
  },
  quiet: "{{.ID}}",
  wide: { NODE: ({ NodeID }) => NodeID, REQUEST: ({ Verb }) => Verb, TIME: ({ Time }) => Time },
};

/** The user, or the part of the system that made the change. */
export function originText({ Person, Verb }: Origin): string {
  return Person || Verb || "unknown";
}

/** A row for each change. `now` is milliseconds since the epoch. */
export function changeRows(changes: readonly Change[], now: number): readonly Row[] {
  return changes.map((change) => {
    const { Action, Kind, ID, Name, Time } = change;
    const isMissing = Action === "missing";
    return {
      [OBJECT]: change,
      Version: change.Version,
      When: isMissing ? "" : ago(Time, now),
      Who: isMissing ? "" : originText(change),
      Change: isMissing ? "earlier changes are missing here" : `${Action} ${Kind} ${Name || ID}`,
      Fields: change.Fields.join(", "),
      Time,
      Action,
      Kind,
      ID,
      Name,
      Node: change.NodeID,
      Verb: change.Verb,
    };
  });
}

/** The message of `--verify` when the record is intact. */
export function proofText({ Lines, FirstVersion, LastVersion, Hash }: ChangeProof): string {
  if (Lines === 0) return "Nothing is recorded yet.\n";
  return (
    `${Lines} transactions from version ${FirstVersion} to ${LastVersion} are unchanged.\n` +
    `Hash of the last one: ${Hash}\n` +
    `No other manager was asked. To compare the hash at version ${LastVersion}, ask one with -H.\n`
  );
}
