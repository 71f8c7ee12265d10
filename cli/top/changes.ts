import type { Api } from "../../client/api.ts";
import type { Finding } from "../../lib/docker-api/skep-types.ts";
import { verdictsOn } from "../progress/advice.ts";

/** Most services for whose waiting tasks the scheduler is asked after each reading. */
const ASKED_MAX = 10;

/** The smallest change that would give the waiting tasks of a service a node, by the service's id. */
export async function smallestChanges(
  api: Api,
  findings: readonly Finding[],
): Promise<ReadonlyMap<string, string>> {
  const asked = findings.filter(({ Code }) => Code === "tasks-unscheduled").slice(0, ASKED_MAX);
  const answers = asked.map(async ({ Subject, TaskID: ID = "" }) => {
    return [Subject.ID, (await verdictsOn(api, { ID }))?.SmallestChange ?? ""] as const;
  });
  return new Map(await Promise.all(answers));
}
