/** Refuses the writes that would give a database a second server, and about which no deployment can ask. */
import { COMPOSE_LABEL, FILES_OF_LABEL, STOPPED_LABEL } from "../../contract/api/labels.ts";
import type * as Docker from "../../contract/api/service-types.ts";
import { databasesIn, multipliedDatabase, storageOfRun } from "../../contract/database.ts";
import { failedPrecondition } from "../../lib/errors.ts";
import { labelOf } from "../../model/owner.ts";
import { hasEnded } from "../../model/task-state.ts";
import { make } from "../../proto/codec.ts";
import type { ServiceSpec } from "../../proto/generated.ts";
import type { ApiRequest } from "../api-request.ts";
import { specJsonWithoutPorts } from "../translate/service-spec.ts";

/** The files that the service's database servers use; none while it is to have no tasks. */
function servedBy(spec: Docker.ServiceSpec | null): readonly string[] {
  if (!spec || spec.Labels?.[STOPPED_LABEL] === "true" || spec.Mode?.Replicated?.Replicas === 0)
    return [];
  return databasesIn(spec).flatMap(({ data }) => data?.key ?? []);
}

/** @throws SwarmError `failed-precondition` if `spec` would begin to serve files on which a one-off run is a server */
export async function mustStartBesideNoRun(
  { control, consistency, call }: ApiRequest,
  spec: ServiceSpec | null,
  stored: ServiceSpec | null,
): Promise<void> {
  if (!spec) return;
  const next = specJsonWithoutPorts(spec);
  const served = servedBy(next);
  const had = served.length > 0 ? servedBy(stored && specJsonWithoutPorts(stored)) : [];
  if (served.every((key) => had.includes(key))) return;
  const filter = make("ListFilter", { labels: [FILES_OF_LABEL] });
  const { services } = await control().listServices({ filter, page: null, consistency }, call);
  for (const { id, spec: own } of services) {
    const run = own && specJsonWithoutPorts(own);
    const source = run && storageOfRun(run, next);
    if (!source) continue;
    const ofRun = make("ListFilter", { serviceIds: [id] });
    const { tasks } = await control().listTasks({ filter: ofRun, page: null, consistency }, call);
    // A detached run that has failed stays for its logs.
    if (tasks.length > 0 && tasks.every(hasEnded)) continue;
    throw failedPrecondition(
      `${next.Name} was not started, because ${run.Name} runs a database server on ${source}, and two would destroy it. ` +
        `Wait until that run has ended, or end it: swarm service rm ${run.Name}`,
      { details: { reason: "second-writer", name: source } },
    );
  }
}

/**
 * In Compose mode, replicas share their volumes. A deployment asks before it gives a database several, but scaling cannot.
 * @throws SwarmError `failed-precondition` if the update would
 */
export function mustAddNoDatabaseReplica(
  spec: ServiceSpec | null,
  stored: ServiceSpec | null,
): void {
  if (!spec || labelOf(spec, COMPOSE_LABEL) !== "true") return;
  const next = specJsonWithoutPorts(spec);
  const source = multipliedDatabase(next, stored ? specJsonWithoutPorts(stored) : undefined);
  if (source)
    throw failedPrecondition(
      `the replicas of ${next.Name} would each run a database server on ${source}, which damages it. ` +
        "If all may write at once, deploy that with swarm up --data share",
      { details: { reason: "second-writer", name: source } },
    );
}
