import { lookup } from "node:dns/promises";
import { send, type Api } from "../../../client/api.ts";
import { readNode } from "../../../client/calls/nodes.ts";
import { swarmInfo } from "../../../client/hosts/membership.ts";
import { readRetireFacts, type RetireFacts } from "../../../client/hosts/retire-facts.ts";
import {
  dnsObstacles,
  isManager,
  retireObstacles,
  retireSteps,
  type RetireObstacle,
  type Waiver,
} from "../../../client/hosts/retire-plan.ts";
import { quorumNow } from "../../../client/views/quorum.ts";
import { nodeName } from "../../../contract/views/swarm.ts";
import type { Node } from "../../../contract/api/types.ts";
import { abortable } from "../../../lib/abort.ts";
import { counted, namesText } from "../../../lib/counted.ts";
import { deadline } from "../../../lib/deadline.ts";
import { failedPrecondition, isSwarmError, SwarmError } from "../../../lib/errors.ts";
import { shellWord } from "../../../lib/words.ts";
import { apiOf, connectionFlags, type SwarmCommand } from "../../command.ts";
import { confirm } from "../../confirm.ts";
import { contextName } from "../../connection.ts";
import type { Context } from "../../context.ts";
import { findOtherManager } from "../../contexts/other-manager.ts";
import { rememberNodes } from "../../contexts/remember-nodes.ts";
import { DEFAULT_CONTEXT, readContext } from "../../contexts/saved-context.ts";
import { writeContext } from "../../contexts/write-context.ts";
import { retire } from "../../data/retire.ts";
import { boolFlag } from "../../flags/option.ts";
import { addLoginFlags, knownNodesOf, type LoginFlags } from "../../hosts.ts";
import { obstacleSection, sectionText } from "../../render/chore-text.ts";

/** Time limit for the DNS lookups of all HTTPS sites' names together. */
const LOOKUP_LIMIT_MS = 10_000;

interface Flags extends LoginFlags {
  readonly force?: boolean;
  readonly gone?: boolean;
  readonly leaveBackups?: boolean;
  readonly leaveData?: boolean;
  readonly leaveImages?: boolean;
  readonly plan?: boolean;
  readonly yes?: boolean;
}

const FLAG_OF: Readonly<Record<Waiver, keyof Flags>> = {
  "--force": "force",
  "--gone": "gone",
  "--leave-backups": "leaveBackups",
  "--leave-data": "leaveData",
  "--leave-images": "leaveImages",
};

/** How the command reaches the swarm once the node is no manager any more. */
interface Connection {
  readonly api: Api;
  /** The saved context that leads to the node, and is pointed at `api`. */
  readonly contextToChange?: string;
  readonly obstacles: readonly RetireObstacle[];
}

async function findNode(api: Api, name: string): Promise<Node> {
  if ((await send(api, "GET /skep/v1/whoami")).Role !== "admin")
    throw new SwarmError("denied", "only an admin may retire a node");
  return readNode(api, name).catch((cause: unknown) => {
    if (!isSwarmError(cause, "not-found")) throw cause;
    const text = `${cause.message}. If it is retired already, only "swarm leave" on its machine is left to do`;
    throw new SwarmError("not-found", text, { cause });
  });
}

async function connectionFor(
  api: Api,
  facts: RetireFacts,
  { name, flags }: { readonly name: string; readonly flags: Flags },
  context: Context,
): Promise<Connection> {
  const { node, nodes } = facts;
  const isConnected = (await swarmInfo(api)).NodeID === node.ID;
  const saved = name === DEFAULT_CONTEXT ? undefined : readContext(context.configDir, name);
  const known = (await knownNodesOf(api, context)).find(({ id }) => id === node.ID);
  const isFirstChoice = known !== undefined && saved?.host === `ssh://${known.destination}`;
  const managers = nodes.filter((one) => one.ID !== node.ID && one.ManagerStatus).map(nodeName);
  if (!(isConnected || isFirstChoice) || managers.length === 0) return { api, obstacles: [] };
  const { other, failures } = await findOtherManager(api, facts, flags, context);
  if (other) return { api: other, obstacles: [], ...(saved && { contextToChange: name }) };
  const obstacle = {
    Subject: "connection",
    Cause: `this command is connected to ${nodeName(node)}, which cannot remove itself, and reaches no other manager: ${failures.join("; ")}`,
    Remedy: `run it on another manager (${namesText(managers)}), or name one with -H`,
    keys: [],
  };
  return { api, obstacles: isConnected ? [obstacle] : [] };
}

function pointContext(name: string, { endpoint }: Api, { configDir }: Context): void {
  const { fallbacks, ...saved } = readContext(configDir, name);
  const changed = {
    ...saved,
    host: endpoint.url,
    ...(endpoint.kind === "ssh" && { sudo: true }),
    ...(fallbacks && { fallbacks: fallbacks.filter((url) => url !== endpoint.url) }),
  };
  writeContext(configDir, name, changed, false);
}

/** The addresses of the sites' names, as this machine sees them. A name that cannot be looked up has none. */
async function siteAddresses(
  api: Api,
  { clock, signal }: Context,
): Promise<ReadonlyMap<string, readonly string[]>> {
  const sites = await send(api, "GET /skep/v1/sites");
  const names = new Set(sites.map(({ URL: url }) => new URL(url).hostname));
  using limit = deadline(clock, LOOKUP_LIMIT_MS, signal);
  const entries = [...names].map(async (name) => {
    const found = await abortable(lookup(name, { all: true }), limit.signal).catch(() => []);
    return [name, found.map(({ address }) => address)] as const;
  });
  return new Map(await Promise.all(entries));
}

function notesOf(
  facts: RetireFacts,
  addresses: ReadonlyMap<string, readonly string[]>,
): readonly string[] {
  const { node, nodes } = facts;
  const unknown = [...addresses].flatMap(([name, all]) => (all.length === 0 ? name : []));
  const { total, spare } = quorumNow(nodes.filter(({ ID }) => ID !== node.ID));
  return [
    unknown.length > 0 && `The addresses of ${namesText(unknown)} could not be looked up.`,
    addresses.size > 0 &&
      `If DNS or a load balancer sends visitors to another address of ${nodeName(node)}, change that first.`,
    isManager(facts) &&
      spare === 0 &&
      total > 0 &&
      `With the remaining ${counted(total, "manager")}, one failure stops all changes. To add one: swarm node add --role manager HOST`,
  ].filter((line) => line !== false);
}

function afterwards(facts: RetireFacts, hasTokens: boolean): readonly string[] {
  const there =
    "Moves" in facts.data
      ? `On ${nodeName(facts.node)}, run "swarm leave". Its disk still has the old volumes, the backups that could not be deleted safely, and the directories of all bind mounts, which were not copied. Check those and your applications before you erase it.`
      : 'If the machine ever starts again, run "swarm leave" on it.';
  const tokens =
    'Tokens and logins know only the managers of their time. Once those are all gone, programs need new tokens, so renew them, and have users run "swarm login --renew".';
  return hasTokens && isManager(facts) ? [there, tokens] : [there];
}

/** Prints the plan. Returns the obstacles that the user's flags waive, and throws if there is any other. */
function showPlan(
  node: Node,
  plan: Record<"steps" | "notes", readonly string[]> & {
    readonly obstacles: readonly RetireObstacle[];
  },
  flags: Flags,
  { out }: Context,
): readonly RetireObstacle[] {
  const givenUp = plan.obstacles.filter(({ waiver }) => waiver && flags[FLAG_OF[waiver]]);
  const blocking = plan.obstacles
    .filter((one) => !givenUp.includes(one))
    .map((one) => (one.waiver ? { ...one, Remedy: `${one.Remedy}. Or add ${one.waiver}` } : one));
  const steps = plan.steps.map((step, at) => `${at + 1}. ${step}`);
  out.write(
    sectionText(`To retire ${nodeName(node)}`, steps) +
      obstacleSection(
        "Given up",
        givenUp.map((one) => ({ ...one, Remedy: "" })),
      ) +
      sectionText("Notes", plan.notes) +
      obstacleSection("In the way", blocking),
  );
  if (blocking.length === 0) return givenUp;
  throw failedPrecondition(`${nodeName(node)} cannot be retired yet, and nothing was changed`);
}

async function runRetire(
  word: string,
  flags: Flags,
  command: SwarmCommand,
  context: Context,
): Promise<void> {
  const { out, err } = context;
  const first = await apiOf(command, context);
  const planned = await readRetireFacts(first, (await findNode(first, word)).ID);
  const name = nodeName(planned.node);
  const used = { name: contextName(connectionFlags(command), context), flags };
  const { api, contextToChange, ...connection } = await connectionFor(
    first,
    planned,
    used,
    context,
  );
  const addresses = await siteAddresses(api, context);
  const hasTokens = isManager(planned) && (await send(api, "GET /skep/v1/tokens")).length > 0;
  const through = contextToChange ? `point the context ${contextToChange} at` : "go on through";
  const plan = {
    steps: [...(api === first ? [] : [`${through} ${api.endpoint.url}`]), ...retireSteps(planned)],
    notes: notesOf(planned, addresses),
    obstacles: [
      ...retireObstacles(planned),
      ...dnsObstacles(planned, addresses),
      ...connection.obstacles,
    ],
  };
  const givenUp = new Set(showPlan(planned.node, plan, flags, context).flatMap(({ keys }) => keys));
  if (flags.plan) return out.write("Nothing was changed.\n");
  if (!flags.yes && !(await confirm(`Retire ${name}?`, "--yes", context)))
    throw failedPrecondition(`${name} was not retired`);
  if (contextToChange) pointContext(contextToChange, api, context);
  try {
    await retire({ api, planned, givenUp }, context);
  } catch (error) {
    const host = api === first || contextToChange ? "" : ` with -H ${shellWord(api.endpoint.url)}`;
    const promote = isManager(planned)
      ? `, and if it is demoted: swarm node promote ${shellWord(name)}`
      : "";
    err.write(
      `To continue, run the command again${host}. To keep the node instead: swarm node activate ${shellWord(name)}${promote}\n`,
    );
    throw error;
  }
  await rememberNodes(api, () => undefined, context);
  out.write(sectionText(`Node ${name} is retired. Left to do`, afterwards(planned, hasTokens)));
}

export function addNodeRetire(command: SwarmCommand, context: Context): void {
  addLoginFlags(command)
    .argument("NODE")
    .addOptions(
      boolFlag("force", "Go on although replicas would not run, or visitors would get no answer"),
      boolFlag("gone", "The node is down, and its machine is off for good"),
      boolFlag("leave-backups", "Give up the backups that only this node has"),
      boolFlag("leave-data", "Give up the data that Skep cannot move"),
      boolFlag("leave-images", "Give up the images that only this node has"),
      boolFlag("plan", "Show the steps and what stands in the way, and change nothing"),
      boolFlag("y,yes", "Do not ask for confirmation"),
    )
    .action((name: string, flags: Flags) => runRetire(name, flags, command, context));
}
