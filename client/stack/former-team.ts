/** Who gets a project that a team had before it was removed is an admin's decision. */
import { TEAM_LABEL } from "../../contract/api/labels.ts";
import { failedPrecondition } from "../../lib/errors.ts";
import { shellWord } from "../../lib/words.ts";
import type { Stack } from "../compose/load.ts";
import type { Recorded } from "./record.ts";
import type { StackObjects } from "./stack-objects.ts";

/**
 * The same name may mean the team's project or an unrelated one, so either guess could give or take access. `--yes` is no
 * answer, because scripts pass it to every deployment.
 * @throws SwarmError `failed-precondition` if neither the caller, the files nor an object of the stack says who owns it
 */
export function checkFormerTeam(stack: Stack, present: StackObjects, { team }: Recorded): void {
  const { services, networks, secrets, configs } = present;
  if (!team || [services, networks, secrets, configs].some((all) => all.length > 0)) return;
  if (stack.services.every(({ Labels }) => Labels?.[TEAM_LABEL] !== undefined)) return;
  throw failedPrecondition(
    [
      `project ${stack.name} belonged to team ${team} until it was removed, so nothing was deployed. An admin decides who gets it.`,
      `To keep it the team's, deploy it with --team, as in: swarm up --team ${shellWord(team)}`,
      `To take it from the team, first run: swarm team unassign stack ${shellWord(stack.name)}`,
    ].join("\n"),
  );
}
