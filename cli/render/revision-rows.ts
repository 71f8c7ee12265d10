import type { Revision } from "../../contract/api/skep-types.ts";
import { ago } from "../../lib/ago.ts";
import { originText } from "./change-rows.ts";
import { OBJECT, type Listing, type Row } from "./listing.ts";
import { revisionChanges } from "../../contract/views/service-changes.ts";

export const REVISION_LISTING: Listing<Revision> = {
  table: "{{.Revision}}{{if .Current}} *{{end}}\t{{.When}}\t{{.Who}}\t{{.Changes}}",
  headers: {
    Revision: "REVISION",
    When: "WHEN",
    Who: "WHO",
    Changes: "CHANGES",
    Time: "TIME",
    Image: "IMAGE",
    Node: "NODE",
    Verb: "REQUEST",
  },
  quiet: "{{.Revision}}",
  wide: { NODE: ({ NodeID }) => NodeID, REQUEST: ({ Verb }) => Verb, TIME: ({ Time }) => Time },
};

/**
 * One row for each revision, with its changes from the previous one. `networkNames` holds the names of their
 * networks by id; `now` is milliseconds since the epoch.
 */
export function revisionRows(
  revisions: readonly Revision[],
  networkNames: ReadonlyMap<string, string>,
  now: number,
): readonly Row[] {
  return revisions.map((revision, at) => {
    const before = revisions[at - 1];
    const isFirst = revision.Revision === 1;
    const changes = before
      ? revisionChanges(before.Spec, revision.Spec, networkNames)
      : isFirst
        ? ["created"]
        : [];
    return {
      [OBJECT]: revision,
      Revision: revision.Revision,
      Current: revision.Current,
      When: ago(revision.Time, now),
      Who: revision.Person || revision.Verb ? originText(revision) : "",
      Changes: changes.join(", "),
      Time: revision.Time,
      Image: revision.Spec.TaskTemplate.ContainerSpec?.Image ?? "",
      Node: revision.NodeID,
      Verb: revision.Verb,
    };
  });
}
