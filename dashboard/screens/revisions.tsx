import type { JSX } from "preact";
import { ago } from "../../lib/ago.ts";
import { revisionChanges } from "../../contract/views/service-changes.ts";
import type { Service } from "../../contract/api/service-types.ts";
import { rollBack } from "../actions/service.ts";
import { clockText } from "../core/text.ts";
import { Actions } from "../ui/layout.tsx";
import { useAnswer } from "../use-answer.ts";

/** The revisions of a service, the newest first, with what each changed and a rollback button. */
export function RevisionList({ service, now }: { service: Service; now: number }): JSX.Element {
  const { ID, Version } = service;
  const { value, error } = useAnswer(
    "GET /skep/v1/services/:id/history",
    { id: ID },
    Version.Index,
  );
  const revisions = value?.Revisions ?? [];
  if (error !== "") return <p class="quiet">{error}</p>;
  const rows = revisions.map((revision, at) => {
    const before = revisions[at - 1];
    const first = revision.Revision === 1 ? "created" : "the oldest retained revision";
    const changes = before ? revisionChanges(before.Spec, revision.Spec, new Map()) : [];
    return { revision, changes: before ? changes : [first] };
  });
  return (
    <ol class="revisions">
      {rows.toReversed().map(({ revision: { Revision, Current, Time, Person }, changes }) => (
        <li key={Revision}>
          <div class="heading">
            <h3>
              Revision {Revision} {Current && <b class="badge">current</b>}
            </h3>
            {!Current && <Actions of={[rollBack(service, Revision)]} />}
          </div>
          <p class="quiet" title={clockText(Time)}>
            {ago(Time, now)}
            {Person && ` by ${Person}`}
          </p>
          <ul>
            {changes.map((text) => (
              <li key={text}>{text}</li>
            ))}
          </ul>
        </li>
      ))}
    </ol>
  );
}
