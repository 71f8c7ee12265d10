import { send, type Api } from "../../client/api.ts";
import { listServices } from "../../client/calls/services.ts";
import { patiently } from "../../client/progress/poll.ts";
import { stackFilters } from "../../client/stack/stack-objects.ts";
import {
  mayLackDefaultPolicy,
  STICKY,
  unpinnedVolumes,
  waitsForVolumes,
} from "../../contract/views/volumes.ts";
import type { Stack } from "../../compose/load.ts";
import type {
  Deployed,
  NoRecreate,
  StackPlan,
  ResolveImage,
} from "../../contract/api/stack-types.ts";
import { onCode } from "../../lib/errors.ts";
import { confirm as askToConfirm } from "../confirm.ts";
import type { Context } from "../context.ts";
import { noteImageVolumeWaits } from "../progress/image-volume-waits.ts";
import { readLogins } from "../service/registry-logins.ts";
import { workOf } from "../work.ts";
import { answersIn, confirmEffects } from "./answers.ts";
import { isEmpty, planText } from "./plan-text.ts";
import { watchSites } from "../sites/watch-sites.ts";
import { watchStack } from "./watch-stack.ts";
import { confirmLostFiles, noteImageVolumes } from "./image-volumes.ts";
import { isPlan } from "../../client/stack/deploy.ts";
import { Deployment } from "./deployment.ts";

/** How a stack is deployed; the flags of `stack deploy` and `apply`. */
export interface ApplyFlags {
  /** Whether the stack is the project in this folder, so that hints may use short names: `web` for `shop_web`. */
  readonly isInProject?: boolean;
  readonly compose?: boolean;
  readonly data?: readonly string[];
  readonly detach?: boolean;
  readonly https?: readonly string[];
  readonly httpsOption?: readonly string[];
  readonly noRecreate?: NoRecreate;
  readonly plan?: boolean;
  /** The id of the only plan that may be applied. */
  readonly planned?: string;
  readonly prune?: boolean;
  readonly resolveImage?: ResolveImage;
  /** Whether services of profiles that are off stay, even with `prune`. */
  readonly sparesInactive?: boolean;
  /** When the command began, by the monotonic clock. If set, the elapsed time is printed at the end. */
  readonly startedAtMs?: number;
  /** Seconds after which the services must run. @default no limit */
  readonly waitTimeout?: number;
  readonly withRegistryAuth?: boolean;
  readonly yes?: boolean;
}

export type Confirm = (plan: StackPlan) => Promise<boolean>;

/** Shows the plan, and asks for confirmation unless a flag gave it. */
export function confirmation(stack: string, { yes }: ApplyFlags, context: Context): Confirm {
  return async (plan) => {
    context.out.write(`${planText(plan)}\n`);
    if (yes) return true;
    const flags = `--yes, or --planned ${plan.ID} for this plan only`;
    return askToConfirm(`Apply this to stack ${stack}?`, flags, context);
  };
}

/** The text of a plan that is only shown. */
function shownText(plan: StackPlan): string {
  return isEmpty(plan)
    ? `Nothing would change.\n${planText(plan)}`
    : `${planText(plan)}\nNothing was changed. To deploy this plan and no other, add --planned ${plan.ID}\n`;
}

/**
 * Shows the plan of a stack, or deploys the stack and waits until it runs. With `asking`, or for a change of mode, the
 * plan is shown for confirmation first, and is deployed only if nothing has changed since.
 */
export async function applyStack(
  api: Api,
  stack: Stack,
  flags: ApplyFlags,
  context: Context,
  asking?: Confirm,
): Promise<void> {
  const { yes, planned } = flags;
  const options = {
    ...answersIn(flags),
    prune: flags.prune,
    sparesInactive: flags.sparesInactive,
    resolveImage: flags.resolveImage,
    logins: flags.withRegistryAuth ? await readLogins(context) : undefined,
    changesMode: flags.compose !== undefined,
    https: flags.https,
    httpsOptions: flags.httpsOption,
    noRecreate: flags.noRecreate,
    planned,
    consent: yes ? ("all" as const) : undefined,
  };
  const deployment = await Deployment.open(api, stack, options, context);
  const startsWithPlan = flags.plan || (asking && planned === undefined);
  let reply = await (startsWithPlan ? deployment.plan() : deployment.begin());
  const { Local } = reply;
  if (!flags.plan && flags.compose) await deployment.checkCompose(Local);
  if (Local.ChangesMode)
    context.err.write(`Stack ${stack.name} ${stack.compose ? "enters" : "leaves"} Compose mode.\n`);
  if (isPlan(reply)) {
    if (flags.plan && stack.compose) await noteImageVolumes(api, stack.name, [], context);
    if (flags.plan) return context.out.write(shownText(reply));
    const isShown = planned === undefined && (asking !== undefined || Local.ChangesMode);
    if (isShown && isEmpty(reply)) {
      context.out.write(`Nothing has to change in stack ${stack.name}.\n${planText(reply)}`);
      if (!flags.detach) await watch(api, stack, await unchanged(api, stack), flags, context);
      return;
    }
    if (!isShown) deployment.announce(reply.Effects);
    else if (!(await (asking ?? confirmation(stack.name, flags, context))(reply))) return;
    const isConfirmed =
      isShown || planned !== undefined || (await confirmEffects(Local.IsRisky, flags, context));
    await confirmLostFiles(Local.LostFiles, flags, context);
    reply = await deployment.finish(reply, options.consent ?? (isConfirmed ? "plan" : "none"));
  }
  await noteUnpinned(api, stack, context);
  if (!flags.detach)
    await watch(api, stack, reply.Services, { ...flags, knownNotes: Local.KnownNotes }, context);
}

async function watch(
  api: Api,
  { name, compose }: Stack,
  deployed: readonly Deployed[],
  flags: ApplyFlags & { readonly knownNotes?: readonly string[] },
  context: Context,
): Promise<void> {
  const { isInProject, waitTimeout, startedAtMs, knownNotes = [] } = flags;
  const writeNotes = async (): Promise<void> => {
    if (deployed.some(({ Changed }) => Changed))
      await noteImageVolumes(api, name, knownNotes, context);
  };
  await watchStack(api, deployed, context, {
    isBrief: Boolean(compose),
    beforeResult: compose ? writeNotes : undefined,
    stack: name,
    isInProject,
    limitSeconds: waitTimeout,
    wayBack: () => wayBack(api, name),
  });
  const created = deployed.filter(({ IsNew }) => IsNew).map(({ ID }) => ID);
  await noteImageVolumeWaits(api, created, context);
  await watchSites(api, name, context);
  // In Compose mode (the rules of `swarm up`), Ctrl-C before the result gives a non-zero exit status, as in Compose and
  // unlike `docker stack deploy`.
  if (compose) context.signal.throwIfAborted();
  if (startedAtMs === undefined || context.signal.aborted) return;
  const seconds = (context.clock.monotonic() - startedAtMs) / 1_000;
  context.out.write(`Done in ${seconds.toFixed(1)} s.\n`);
}

/**
 * The advice to roll back; undefined unless a rollback is possible and would change a service. The managers may have
 * rolled back every service already.
 */
async function wayBack(api: Api, stack: string): Promise<string | undefined> {
  const asked = send(api, "POST /skep/v1/stacks/:name/rollback", { name: stack, body: {} });
  const plan = await asked.catch(onCode(undefined));
  if (!plan || plan.Services.length + plan.Removed.length === 0) return undefined;
  const target = plan.Release ? `release ${plan.Release.Number}` : "its previous deployment";
  return `Return the whole stack to ${target}: swarm stack rollback ${stack}`;
}

/** The services of the files, as entries for `watch` if an earlier deployment has already written them all. */
async function unchanged(api: Api, { name, services }: Stack): Promise<readonly Deployed[]> {
  const live = await listServices(api, stackFilters(name), false);
  const ids = new Map(live.map(({ ID, Spec }) => [Spec.Name, ID]));
  return services.map(({ Name = "" }) => ({ ID: ids.get(Name) ?? Name, Name, Changed: false }));
}

/**
 * Points out the services that would start without their data if their node is lost. That needs several nodes, and the
 * volume policy `start-empty`.
 */
async function noteUnpinned(
  api: Api,
  { services, compose }: Stack,
  context: Context,
): Promise<void> {
  const unpinned = services.filter((spec) => unpinnedVolumes(spec).length > 0);
  if (unpinned.length === 0) return;
  const { Swarm } = await patiently(() => send(api, "GET /info"), workOf(api, context));
  if ((Swarm.Nodes ?? 1) < 2 || waitsForVolumes(Swarm)) return;
  // A leader of Skep 0.6.0 keeps a replica with its volumes only if its service has the label `skep.volume=sticky`.
  // While such a manager can lead, the planner adds that label to a Compose project's services, so they need no note.
  if (compose && mayLackDefaultPolicy(Swarm)) return;
  for (const spec of unpinned)
    context.err.write(
      `Note: if its node is lost, ${spec.Name} starts elsewhere without the data in ${unpinnedVolumes(spec).join(", ")}. ` +
        `To pin it, add this line to its deploy.labels: ${STICKY.key}: ${STICKY.value}\n`,
    );
}
