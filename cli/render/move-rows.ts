import type { TaskMove } from "../../contract/api/skep-types.ts";
import { OBJECT, type Listing, type Row } from "./listing.ts";

export const MOVE_LISTING: Listing = {
  table: "{{.Name}}\t{{.From}}\t{{.To}}\t{{.State}}\t{{.Reason}}",
  headers: {
    ID: "ID",
    Name: "NAME",
    Service: "SERVICE",
    From: "FROM",
    To: "TO",
    State: "STATE",
    Reason: "REASON",
    Successor: "SUCCESSOR",
  },
  quiet: "{{.ID}}",
};

export const moveName = ({ ServiceName, Slot }: TaskMove): string => `${ServiceName}.${Slot}`;

export function moveRows(moves: readonly TaskMove[]): readonly Row[] {
  return moves.map((move) => ({
    [OBJECT]: move,
    ID: move.TaskID,
    Name: moveName(move),
    Service: move.ServiceName,
    From: move.FromHostname,
    To: move.ToHostname,
    State: move.State,
    Reason: move.Reason,
    Successor: move.SuccessorID,
  }));
}
