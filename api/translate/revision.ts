import type * as Skep from "../../contract/api/skep-types.ts";
import { codec } from "../../proto/codec.ts";
import type { Service, ServiceRevision } from "../../proto/generated.ts";
import { askerJson } from "./change.ts";
import { timeText } from "./common.ts";
import { serviceSpecJson } from "./service-spec.ts";
import { withoutStop } from "../../model/stopped.ts";

type Revision = Pick<ServiceRevision, "number" | "timeMs" | "askedBy">;

function revisionJson(revision: Revision): Omit<Skep.Revision, "Current" | "Spec"> {
  const { number, timeMs, askedBy } = revision;
  return { Revision: number, Time: timeText(timeMs), ...askerJson(askedBy) };
}

/** `Revisions` of `GET /skep/v1/services/ID/history`. A service that was never updated has one. */
export function revisionsJson(service: Service): readonly Skep.Revision[] {
  const { revisions, meta } = service;
  if (!service.spec) return [];
  const spec = withoutStop(service.spec);
  const first = { number: 1, timeMs: meta?.createdAtMs ?? 0, askedBy: null };
  if (revisions.length === 0)
    return [{ ...revisionJson(first), Current: true, Spec: serviceSpecJson(spec) }];
  // A rollback after a failed update returns to an existing revision and does not create one.
  const now = codec("ServiceSpec").encode(spec);
  const current = revisions.findLastIndex((revision) => now.equals(revision.spec));
  return revisions.map((revision, at) => ({
    ...revisionJson(revision),
    Current: at === current,
    Spec: serviceSpecJson(codec("ServiceSpec").decode(revision.spec)),
  }));
}
