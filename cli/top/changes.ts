import type { Api } from "../../client/api.ts";
import type { Finding } from "../../contract/api/skep-types.ts";
import { verdictsOn } from "../progress/advice.ts";

/** Maximum number of services whose pending tasks the scheduler is asked about per refresh. */
const ASKED_MAX = 10;

/** The smallest change that would make pending tasks schedulable, by service id. */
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
