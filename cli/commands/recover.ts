import { sleep } from "../../lib/clock.ts";
import { failedPrecondition, onCode, SwarmError } from "../../lib/errors.ts";
import { namesText } from "../../lib/counted.ts";
import { shellWord } from "../../lib/words.ts";
import { undoAdvice } from "../../contract/advice.ts";
import { send, type Api } from "../../client/api.ts";
import type { Manager } from "../../contract/api/skep-types.ts";
import type { Task } from "../../contract/api/types.ts";
import { serviceName, tasksByService } from "../../contract/views/swarm.ts";
import { listTasks } from "../../client/calls/tasks.ts";
import { apiOf, type SwarmCommand } from "../command.ts";
import { confirm } from "../confirm.ts";
import type { Context } from "../context.ts";
import { boolFlag } from "../flags/option.ts";
import { recoveryText, unreachableText } from "../render/recovery-text.ts";
import { readNodeNames } from "../../client/calls/nodes.ts";

interface RecoverFlags {
  readonly plan?: boolean;
  readonly yes?: boolean;
}

/** How long the other managers may take to join the new cluster, which works without them. */
const JOIN_LIMIT_MS = 120_000;

const POLL_PERIOD_MS = 500;

/** `swarm recover`: starts a new cluster from the managers that are left after the quorum was lost for good. */
export function addRecover(command: SwarmCommand, context: Context): void {
  command
    .addOption(boolFlag("plan", "Only show what would be done"))
    .addOption(boolFlag("y,yes", "Do not ask for confirmation"))
    .action((flags: RecoverFlags) => runRecover(flags, command, context));
}

async function runRecover(
  flags: RecoverFlags,
  command: SwarmCommand,
  context: Context,
): Promise<void> {
  const api = await apiOf(command, context);
  const plan = await send(api, "GET /skep/v1/recovery");
  const { Refusal, Best, Managers } = plan;
  const nameOf = Managers.length > 0 ? await readNodeNames(api, "local") : String;
  if (Managers.length > 0) context.out.write(recoveryText(plan, nameOf, context.clock.now()));
  if (Refusal !== undefined || Best === undefined)
    throw failedPrecondition(Refusal ?? "no manager answers");
  if (flags.plan) return;
  const question = `Start a new cluster from the state of ${nameOf(Best)}?`;
  if (!flags.yes && !(await confirm(question, "--yes", context))) return;
  await send(api, "POST /skep/v1/recovery", { body: { Best } });
  const survivors = Managers.filter(({ Report }) => Report).map(({ NodeID }) => NodeID);
  const missing = await waitForManagers(api, survivors, context);
  if (missing.length > 0)
    throw new SwarmError(
      "deadline",
      `${missing.map(nameOf).join(", ")} ${missing.length === 1 ? "has" : "have"} not joined the new cluster yet: ` +
        'run "swarm doctor" there, or see the log of swarmd',
    );
  context.out.write(
    `\nThe swarm has a leader again. Its managers: ${survivors.map(nameOf).join(", ")}.\n`,
  );
  const { ReplacedStates } = await send(api, "GET /skep/v1/host");
  const replaced = ReplacedStates.at(-1);
  if (replaced !== undefined) context.out.write(undoAdvice(replaced));
  context.out.write(unreachableText(plan, nameOf));
  const silent = Managers.filter(({ Report }) => !Report).map(({ NodeID }) => NodeID);
  // The recovery has succeeded, so a failure to describe the outage must not fail the command.
  const outage = await outageText(api, silent, nameOf).catch(onCode(""));
  context.out.write(`${outage}\nNext: swarm status\n`);
}

/** Says which services have tasks on the `silent` managers, and how to end the wait for those. */
async function outageText(
  api: Api,
  silent: readonly string[],
  nameOf: (id: string) => string,
): Promise<string> {
  const [services, tasks] = await Promise.all([
    send(api, "GET /services"),
    listTasks(api, { "desired-state": ["running"] }),
  ]);
  const running = tasks.filter(({ Status }) => Status.State === "running");
  const isLost = ({ NodeID = "" }: Task): boolean => silent.includes(NodeID);
  const byService = tasksByService(running);
  const lines = services.flatMap((service) => {
    const own = byService.get(service.ID) ?? [];
    const lost = own.filter(isLost).length;
    const effect = lost === own.length ? "is down" : "is degraded";
    return lost === 0
      ? []
      : `  ${serviceName(service)} ${effect}: ${lost} of ${own.length} running tasks were there\n`;
  });
  if (lines.length === 0) return "";
  const names = silent.filter((id) => running.some(({ NodeID }) => NodeID === id)).map(nameOf);
  return (
    `\nIf ${namesText(names)} ${names.length === 1 ? "is" : "are"} off:\n${lines.toSorted().join("")}` +
    "The new leader waits a minute or more before it replaces those tasks. To end that wait now:\n\n" +
    `    swarm node evict ${names.map(shellWord).join(" ")}\n`
  );
}

/**
 * Waits until all `survivors` are managers of one cluster that has a leader. Returns those that are not by the
 * deadline.
 */
async function waitForManagers(
  api: Api,
  survivors: readonly string[],
  { clock, signal }: Context,
): Promise<readonly string[]> {
  const endMs = clock.monotonic() + JOIN_LIMIT_MS;
  let missing = survivors;
  while (clock.monotonic() < endMs) {
    const present = await managersOf(api).catch(onCode(new Set<string>()));
    missing = survivors.filter((id) => !present.has(id));
    if (missing.length === 0) return [];
    await sleep(clock, POLL_PERIOD_MS, signal);
  }
  return missing;
}

/** The managers that follow a leader; none while this node is joining. */
async function managersOf(api: Api): Promise<ReadonlySet<string>> {
  const { Swarm } = await send(api, "GET /info");
  if (!Swarm.ControlAvailable || Swarm.Error) return new Set();
  const all = await send(api, "GET /skep/v1/managers");
  const isIn = ({ Report, Learner }: Manager): boolean => Boolean(Report?.LeaderID) && !Learner;
  return new Set(all.filter(isIn).map(({ NodeID }) => NodeID));
}
