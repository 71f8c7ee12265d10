/** `swarm compose up`, `swarm up` and `swarm compose create`: `stack deploy --compose` with the flags of Compose. */
import type { Option } from "commander";
import { hasEnded } from "../../../contract/views/lifecycle.ts";
import { isStopped, wantsNoTasks } from "../../../contract/views/stopped.ts";
import { SCHEDULE_LABEL } from "../../../contract/api/labels.ts";
import type { Service } from "../../../contract/api/service-types.ts";
import type { Stack } from "../../../compose/load.ts";
import { serviceName } from "../../../contract/views/swarm.ts";
import { invalid } from "../../../lib/errors.ts";
import type { SwarmCommand } from "../../command.ts";
import {
  parseScale,
  withStopped,
  withRecreated,
  withScales,
  type Scale,
} from "../../compose/adjustments.ts";
import { attachFlags, Attachment, isAborting, type AttachFlags } from "../../compose/attach.ts";
import { tasksOfAll } from "../../compose/containers.ts";
import { deployProject, type Selection } from "../../compose/deploy.ts";
import {
  openProject,
  servicesNamed,
  withDependencies,
  type Project,
  type ProjectService,
} from "../../compose/project.ts";
import { quietly } from "../../compose/quietly.ts";
import { deployedOf } from "../../compose/stopping.ts";
import type { Context } from "../../context.ts";
import { boolFlag, choiceFlag, listFlag, repeatedFlag, uintFlag } from "../../flags/option.ts";
import { refusedFlags } from "../../flags/refused.ts";
import type { ApplyFlags } from "../../stack/apply.ts";
import { detailedExitFlag, withDetailedExit } from "../../stack/detailed-exit.ts";
import { addApplyFlags, buildingFor, dataFlag } from "../stack/deploy.ts";
import type { ResolveImage } from "../../../contract/api/stack-types.ts";

interface Flags extends ApplyFlags, AttachFlags {
  readonly alwaysRecreateDeps?: boolean;
  /** False for `--no-build`. */
  readonly build?: boolean;
  readonly deps?: boolean;
  readonly detailedExit?: boolean;
  readonly dryRun?: boolean;
  readonly forceRecreate?: boolean;
  readonly pull?: string;
  readonly quiet?: boolean;
  readonly recreate: boolean;
  readonly removeOrphans?: boolean;
  readonly scale?: readonly Scale[];
  readonly skipsWait?: boolean;
  readonly start?: boolean;
  readonly wait?: boolean;
}

/** The services that the command line names, and those with what they depend on. */
interface Scope {
  readonly project: Project;
  readonly named: readonly ProjectService[];
  readonly services: readonly ProjectService[];
  /** Those of `services` that are not deployed, are stopped, or whose tasks have all ended. */
  readonly idle: readonly ProjectService[];
}

/**
 * The values of `--pull`. A node always pulls an image that it lacks, so they say only when a tag is resolved again.
 */
const PULLS: Readonly<Record<string, ResolveImage>> = {
  always: "always",
  missing: "changed",
  never: "never",
};

async function scopeOf(
  command: SwarmCommand,
  keys: readonly string[],
  flags: Flags,
  context: Context,
): Promise<Scope> {
  const project = await openProject(command, context, keys, "required");
  const named = servicesNamed(project, keys);
  const orphan = named.find(({ isOrphan }) => isOrphan);
  if (orphan) throw invalid(`no such service: ${orphan.key} is deployed, but not in the files`);
  const services = flags.deps === false ? named : withDependencies(project, named);
  const tasks = await tasksOfAll(project.api, deployedOf(services));
  const busy = new Set(tasks.flatMap((task) => (hasEnded(task) ? [] : task.ServiceID)));
  const isIdle = ({ ID, Spec }: Service): boolean =>
    isStopped(Spec) || !(busy.has(ID) || Spec.Labels?.[SCHEDULE_LABEL] || wantsNoTasks(Spec));
  const idle = services.filter(({ deployed }) => !deployed || isIdle(deployed));
  return { project, named, services, idle };
}

function adjusted(stack: Stack, flags: Flags, scope: Scope | undefined): Stack {
  const { named = [], services = [], idle = [] } = scope ?? {};
  // With `--abort-on-container-exit` and the like, services that have already ended must run again.
  const isRecreated = (one: ProjectService): boolean | undefined =>
    (isAborting(flags) && idle.includes(one)) ||
    (named.includes(one) ? flags.forceRecreate : flags.alwaysRecreateDeps);
  const next = withRecreated(withScales(stack, flags.scale ?? []), services.filter(isRecreated));
  return flags.start === false ? withStopped(next, idle) : next;
}

/** @param only undefined for all active services */
async function deploy(
  command: SwarmCommand,
  flags: Flags,
  { scope, only }: { readonly scope: Scope | undefined; readonly only: Selection | undefined },
  context: Context,
): Promise<void> {
  const building = flags.build === false ? "existing" : buildingFor(flags);
  const adjust = (stack: Stack): Stack => adjusted(stack, flags, scope);
  await deployProject(command, { ...flags, building, only, adjust }, context);
}

/** For `--no-recreate`: one deployment creates the missing services, and scales and starts the others. */
async function complete(
  command: SwarmCommand,
  flags: Flags,
  scope: Scope,
  context: Context,
): Promise<void> {
  const deployedAs = (key: string): readonly Service[] =>
    deployedOf(scope.services.filter((one) => one.key === key));
  const noRecreate = {
    Services: deployedOf(scope.services).map(serviceName),
    Scales: (flags.scale ?? []).flatMap(([key, Replicas]) =>
      deployedAs(key).map((one) => ({ Name: serviceName(one), Replicas })),
    ),
    Starts: flags.start !== false,
  };
  const scale = flags.scale?.filter(([key]) => deployedAs(key).length === 0) ?? [];
  if (flags.build && noRecreate.Services.length > 0)
    context.err.write("Note: with --no-recreate, no image is built for the deployed services.\n");
  const only = { ...scope, keepsDeployed: true };
  await deploy(command, { ...flags, scale, noRecreate }, { scope, only }, context);
}

async function bringUp(
  command: SwarmCommand,
  keys: readonly string[],
  given: Flags,
  context: Context,
): Promise<void> {
  const plan = given.plan || given.dryRun;
  const isAttached =
    !given.detach && !given.wait && !given.skipsWait && !plan && given.start !== false;
  // Compose's --detach only leaves out the logs, while a deployment's `detach` also skips the wait for the services.
  const detach = isAborting(given) || given.skipsWait;
  const resolveImage = given.pull ? PULLS[given.pull] : given.resolveImage;
  const flags = {
    ...given,
    plan,
    detach,
    resolveImage,
    prune: given.prune || given.removeOrphans,
  };
  const needsScope =
    keys.length > 0 ||
    isAttached ||
    flags.forceRecreate ||
    !flags.recreate ||
    flags.start === false;
  const scope = needsScope ? await scopeOf(command, keys, flags, context) : undefined;
  const attachment =
    scope && isAttached ? new Attachment(scope.project, scope, flags, context) : undefined;
  await attachment?.begin();
  await quietly(flags, context, (inner) =>
    scope && !flags.recreate
      ? complete(command, flags, scope, inner)
      : deploy(command, flags, { scope, only: keys.length > 0 ? scope : undefined }, inner),
  );
  if (context.signal.aborted) return;
  if (isAborting(flags)) await attachment?.abortOnExit();
  else await attachment?.showLogs(context.out.isTTY && context.terminal.isInputTTY);
}

function commonFlags(): readonly Option[] {
  return [
    boolFlag("build", "Build all images again, not only those that are missing"),
    boolFlag("no-build", "Build no image, even if it is missing"),
    boolFlag("dry-run", "The same as --plan").conflicts("planned"),
    boolFlag("force-recreate", "Replace the tasks even if nothing has changed"),
    boolFlag(
      "no-recreate",
      "Leave deployed services as they are, even if the files have changed",
    ).conflicts([
      "forceRecreate",
      "alwaysRecreateDeps",
      "skipsWait",
      "https",
      "httpsOption",
      "exitCodeFrom",
      "abortOnContainerExit",
      "abortOnContainerFailure",
    ]),
    choiceFlag(
      "pull",
      "When to look for a newer image (default always)",
      Object.keys(PULLS),
    ).conflicts("resolveImage"),
    boolFlag("quiet-pull", "Accepted for scripts: the nodes pull, and print nothing here"),
    boolFlag("remove-orphans", "The same as --prune"),
    repeatedFlag(
      "scale",
      "scale",
      "Replicas instead of those in the files, as SERVICE=REPLICAS",
      parseScale,
    ),
  ];
}

function noWaitFlag(): Option {
  const flag = boolFlag("no-wait", "Exit immediately instead of waiting for the services to run");
  // Commander would take it for the negation of --wait, so that --wait=false would skip the wait.
  Object.assign(flag, { negate: false, attributeName: () => "skipsWait" });
  return flag.conflicts(["wait", "waitTimeout"]);
}

export function addComposeUp(command: SwarmCommand, context: Context): void {
  command.argument("[SERVICE...]").addOptions(
    ...commonFlags(),
    ...attachFlags(),
    boolFlag("always-recreate-deps", "Also replace the tasks of what the named services depend on"),
    detailedExitFlag(),
    listFlag("https", "Serve a service at a name, as SERVICE=NAME:PORT. The stack remembers this"),
    listFlag(
      "https-option",
      "Set a label skep.https.NAME, as SERVICE.NAME=VALUE. The stack remembers this, until an empty VALUE",
    ),
    boolFlag("no-deps", "Do not deploy the services that the named ones depend on"),
    boolFlag("no-start", "Create the services, but do not start them"),
    noWaitFlag(),
    boolFlag("wait", "The same as --detach"),
    uintFlag("wait-timeout", "Fail if the services do not run after this many seconds"),
    ...refusedFlags({
      "-w, --watch": "a swarm runs images. Deploy a change with swarm up --build",
      "--menu": "there are no keyboard shortcuts. swarm top has some",
      "--quiet-build": "build first with swarm compose build --quiet, and leave out --build",
      "-t, --timeout <seconds>":
        "nodes replace tasks by themselves. Set stop_grace_period in the file",
      "-V, --renew-anon-volumes": "only down --volumes deletes data",
    }),
  );
  addApplyFlags(command, "Wait for the services to run, but show no logs").action(
    (keys: readonly string[], flags: Flags) =>
      withDetailedExit(flags, context, () => bringUp(command, keys, flags, context)),
  );
}

export function addComposeCreate(command: SwarmCommand, context: Context): void {
  command
    .argument("[SERVICE...]")
    .addOptions(...commonFlags(), dataFlag(), boolFlag("y,yes", "Do not ask for confirmation"));
  command.action((keys: readonly string[], flags: Flags) =>
    bringUp(command, keys, { ...flags, start: false }, context),
  );
}
