import { onlyHealth, readStatusFacts } from "../../client/calls/status.ts";
import {
  projectStatus,
  statusOf,
  type Status,
  type StatusFacts,
} from "../../client/views/status.ts";
import { abortable } from "../../lib/abort.ts";
import { namesText } from "../../lib/counted.ts";
import { deadline } from "../../lib/deadline.ts";
import { SwarmError } from "../../lib/errors.ts";
import { apiOf, type SwarmCommand } from "../command.ts";
import type { Context } from "../context.ts";
import { examine, isUnanswered, roleNote } from "../doctor/examine.ts";
import { exitBy } from "../doctor/findings-output.ts";
import { overviewText, projectText } from "../render/status-text.ts";
import { addAnswerFlags, printAnswer, type AnswerFlags } from "../verbs/answer.ts";

/** Time limit for each list. The server has just answered the health check, so a list that takes longer hangs. */
const READ_LIMIT_MS = 20_000;

/** `swarm status [PROJECT]`: the projects, the nodes, and what needs attention. */
export function addStatus(command: SwarmCommand, context: Context): void {
  addAnswerFlags(command.argument("[PROJECT]")).action(
    async (name: string | undefined, flags: AnswerFlags) => {
      const facts = await read(command, context);
      const all = statusOf(facts);
      const areProjectsKnown = facts.services !== undefined;
      const isOne = name !== undefined && areProjectsKnown;
      const status = isOne ? (projectStatus(all, name) ?? unknownProject(all, name)) : all;
      const style = { nowMs: context.clock.now(), isColoured: flags.isColoured ?? false };
      const text = (): string =>
        isOne ? projectText(status, style) : overviewText(status, areProjectsKnown, style);
      printAnswer(status, flags, text, context);
      if (areProjectsKnown && status.Attention.length > 0)
        context.err.write(await roleNote(command, context));
      // A script must not take a state that is not known for a good one.
      const rows = [...status.Projects, ...status.Services, ...(isOne ? [] : status.Nodes)];
      const states = new Set(rows.map(({ Health }) => Health.State));
      const isInDoubt =
        facts.failure !== undefined ||
        states.has("unknown") ||
        states.has("warning") ||
        states.has("broken");
      exitBy([...status.Attention, { Level: isInDoubt ? "warning" : "note" }]);
    },
  );
}

async function read(command: SwarmCommand, context: Context): Promise<StatusFacts> {
  const health = await examine(command, context, true);
  if (isUnanswered(health)) return onlyHealth(health);
  return readStatusFacts(await apiOf(command, context), health, async (request) => {
    using limit = deadline(context.clock, READ_LIMIT_MS, context.signal);
    return await abortable(request, limit.signal);
  });
}

function unknownProject({ Projects, TakenDown }: Status, name: string): never {
  if (TakenDown.includes(name))
    throw new SwarmError(
      "not-found",
      `project ${name} was taken down. Next: swarm up, in its folder`,
    );
  const names = Projects.map(({ Name }) => Name).toSorted();
  const known = names.length > 0 ? `. You can see ${namesText(names)}` : "";
  throw new SwarmError("not-found", `there is no project ${name}${known}. Next: swarm status`);
}
