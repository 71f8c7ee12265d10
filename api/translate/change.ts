import type * as Skep from "../../contract/api/skep-types.ts";
import type { Asker, ChangeProof, RecordedChange } from "../../proto/generated.ts";
import { timeText } from "./common.ts";

/** The origin of a request: the person, the node that received it, and the operation. */
export function askerJson(asker: Asker | null): Skep.Origin {
  return {
    Person: asker?.person ?? "",
    NodeID: asker?.nodeId ?? "",
    Verb: asker?.verb ?? "",
  };
}

export function changeJson(change: RecordedChange): Skep.Change {
  return {
    Version: change.version,
    Time: timeText(change.timeMs),
    ...askerJson(change.askedBy),
    Action: change.action as Skep.Change["Action"],
    Kind: change.kind,
    ID: change.id,
    Name: change.name,
    Fields: change.fields,
  };
}

export function proofJson(proof: ChangeProof): Skep.ChangeProof {
  return {
    Lines: proof.lines,
    FirstVersion: proof.firstVersion,
    LastVersion: proof.lastVersion,
    Hash: proof.hash,
    Broken: proof.broken,
  };
}
