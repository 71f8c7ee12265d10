/** Who gets a project that an admin deploys after a team's project of that name was removed. */
import { TEAM_LABEL } from "../../../contract/api/labels.ts";
import type { StackFolder } from "../../../contract/api/stack-record-types.ts";
import type { Labels } from "../../../contract/api/types.ts";
import { failedPrecondition } from "../../../lib/errors.ts";
import { shellWord } from "../../../lib/words.ts";
import type { Stack } from "../../../compose/load.ts";
import type { StackFile } from "../../../compose/objects.ts";
import type { StackSnapshot } from "../../../contract/stack-changes.ts";
import { ownFiles } from "./deployed.ts";

function givenTo(team: string, stack: Stack): Stack {
  const owned = (labels?: Labels | null): Labels => ({ [TEAM_LABEL]: team, ...labels });
  const files = (all: readonly StackFile[]): readonly StackFile[] =>
    all.map((one) => ({ ...one, labels: owned(one.labels) }));
  return {
    ...stack,
    services: stack.services.map((spec) => ({ ...spec, Labels: owned(spec.Labels) })),
    networks: stack.networks.map((one) => ({
      ...one,
      create: { ...one.create, Labels: owned(one.labels) },
    })),
    secrets: files(stack.secrets),
    configs: files(stack.configs),
  };
}

/**
 * Decides the owner of a project that has the name of a team's removed project. From a folder that has deployed it
 * before, it stays the team's. From another folder it may be unrelated, and either guess could grant or revoke access.
 * `--yes` does not decide, because scripts always pass it.
 * @throws SwarmError `failed-precondition` if neither the caller, the folder, the files nor an object of the stack
 * says who owns it
 */
export function withFormerTeam(
  stack: Stack,
  snapshot: StackSnapshot,
  folder: StackFolder | undefined,
): Stack {
  const { Team: team, Record: record, Services, Networks } = snapshot;
  const objects = [
    Services,
    Networks,
    ownFiles(snapshot, "secrets"),
    ownFiles(snapshot, "configs"),
  ];
  if (!team || objects.some((all) => all.length > 0)) return stack;
  if (stack.services.every((spec) => spec.Labels?.[TEAM_LABEL] !== undefined)) return stack;
  if (record?.Folders?.some(({ Identity }) => Identity === folder?.Identity))
    return givenTo(team, stack);
  throw failedPrecondition(
    [
      `project ${stack.name} belonged to team ${team} until it was removed, so nothing was deployed. An admin decides who gets it.`,
      `To keep it the team's, deploy it with --team, as in: swarm up --team ${shellWord(team)}`,
      `To take it from the team, first run: swarm team unassign stack ${shellWord(stack.name)}`,
    ].join("\n"),
  );
}
