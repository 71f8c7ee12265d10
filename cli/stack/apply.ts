import { send, type Api } from "../../client/api.ts";
import { listServices } from "../../client/calls/services.ts";
import { announceEffects } from "../../client/stack/announce.ts";
import { deployStack } from "../../manager/stacks/planner/deploy.ts";
import { planStack } from "../../manager/stacks/planner/plan.ts";
import { changesMode } from "../../manager/stacks/planner/mode.ts";
import type { DeployOptions, ResolveImage } from "../../manager/stacks/planner/prepare.ts";
import { folderOf } from "../../client/stack/same-folder.ts";
import { stackFilters } from "../../client/stack/stack-objects.ts";
import {
  mayLackDefaultPolicy,
  STICKY,
  unpinnedVolumes,
  waitsForVolumes,
} from "../../contract/views/volumes.ts";
import type { Stack } from "../../compose/load.ts";
import type { Deployed, StackPlan } from "../../contract/api/stack-types.ts";
import { onCode } from "../../lib/errors.ts";
import { confirm as askToConfirm } from "../confirm.ts";
import type { Context } from "../context.ts";
import { noteImageVolumeWaits } from "../progress/image-volume-waits.ts";
import { readLogins } from "../service/registry-logins.ts";
import { answersIn, confirmEffects, withAnswers, type Answers } from "./answers.ts";
import {
  checkComposeIsDown,
  copyDirectories,
  explainDirectories,
  hasFiles,
  placeVolumes,
} from "./data-directories.ts";
import { isEmpty, planText } from "./plan-text.ts";
import { stackWorkOf } from "./stack-work.ts";
import { identityOf } from "./folder-identity.ts";
import { watchSites } from "../sites/watch-sites.ts";
import { watchStack } from "./watch-stack.ts";
import { confirmImageVolumes, noteImageVolumes } from "./image-volumes.ts";
import { copyEngineVolumes, engineVolumesOf } from "./engine-volumes.ts";

/** How a stack is deployed; the flags of `stack deploy` and `apply`. */
export interface ApplyFlags {
  /** Whether the stack is the project in this folder, so that hints may use short names. */
  readonly isInProject?: boolean;
  readonly compose?: boolean;
  readonly data?: readonly string[];
  readonly detach?: boolean;
  readonly https?: readonly string[];
  readonly httpsOption?: readonly string[];
  readonly plan?: boolean;
  /** The id of the only plan that may be applied. */
  readonly planned?: string;
  readonly prune?: boolean;
  readonly resolveImage?: ResolveImage;
  /** Whether services of profiles that are off stay, even with `prune`. */
  readonly sparesInactive?: boolean;
  /** When the command began, by the monotonic clock. Its time is then part of the result. */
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

/** Says so if the stack changes its mode, and returns whether it does. */
async function explainMode(
  api: Api,
  stack: Stack,
  flags: ApplyFlags,
  context: Context,
): Promise<boolean> {
  const { name, compose } = stack;
  const live =
    flags.compose === undefined ? undefined : await listServices(api, stackFilters(name), false);
  if (compose && live?.length === 0 && !flags.plan) await checkComposeIsDown(stack, context);
  const isChange = changesMode(stack, live?.map(({ Spec }) => Spec) ?? []);
  if (isChange) context.err.write(`Stack ${name} ${compose ? "enters" : "leaves"} Compose mode.\n`);
  return isChange;
}

/** The text of a plan that is only shown. */
function shownText(plan: StackPlan): string {
  return isEmpty(plan)
    ? `Nothing would change.\n${planText(plan)}`
    : `${planText(plan)}\nNothing was changed. To deploy this plan and no other, add --planned ${plan.ID}\n`;
}

/**
 * Shows the plan of a stack, or deploys it and waits until it runs. With `asking`, or for a change of mode, the plan is
 * shown first, and applies only if nothing has changed since.
 */
export async function applyStack(
  api: Api,
  stack: Stack,
  flags: ApplyFlags,
  context: Context,
  asking?: Confirm,
): Promise<void> {
  const isChange = await explainMode(api, stack, flags, context);
  const confirm = asking ?? (isChange ? confirmation(stack.name, flags, context) : undefined);
  const work = stackWorkOf(api, context);
  const options: DeployOptions = {
    prune: flags.prune,
    sparesInactive: flags.sparesInactive,
    resolveImage: flags.resolveImage,
    logins: flags.withRegistryAuth ? await readLogins(context) : undefined,
    changesMode: flags.compose !== undefined,
    hasFiles,
    engineVolumes: engineVolumesOf(api, work, context),
    https: flags.https,
    httpsOptions: flags.httpsOption,
    notesOn: async (plan) => [
      ...(plan.stack.compose?.notes ?? []),
      ...(await explainDirectories(work, plan, context)),
    ],
    repeatsNotes: flags.plan,
    folder: folderOf(stack, identityOf),
  };
  let answers = answersIn(flags);
  let planned = flags.planned;
  if (flags.plan || (confirm && planned === undefined)) {
    let plan: StackPlan;
    [plan, answers] = await withAnswers(answers, context, (given) =>
      planStack(work, stack, { ...options, ...given }),
    );
    if (flags.plan && stack.compose) await noteImageVolumes(api, stack.name, [], context);
    if (flags.plan) return context.out.write(shownText(plan));
    if (isEmpty(plan)) {
      context.out.write(`Nothing has to change in stack ${stack.name}.\n${planText(plan)}`);
      if (!flags.detach) await watch(api, stack, await unchanged(api, stack), flags, context);
      return;
    }
    if (!(await confirm?.(plan))) return;
    planned = plan.ID;
  }
  let knownNotes: readonly string[] = [];
  const deploy = (given: Answers): Promise<readonly Deployed[]> =>
    deployStack(work, stack, {
      ...options,
      ...given,
      planned,
      beforeWrites: async (prepared) => {
        // That plan was shown by another command, whose output the reader of this one may not have.
        if (flags.planned !== undefined) announceEffects(work, prepared.plan.effects);
        // Whoever has just chosen to leave data behind is not asked about it again.
        const open = prepared.plan.effects.filter(
          ({ Action, Subject }) =>
            Action !== "leave-behind" || !prepared.plan.answered.has(Subject),
        );
        const isConfirmed = planned !== undefined || (await confirmEffects(open, flags, context));
        if (stack.compose) knownNotes = await confirmImageVolumes(api, prepared, flags, context);
        await copyDirectories(api, prepared, given, context);
        await copyEngineVolumes(api, prepared, context);
        await placeVolumes(api, prepared, context);
        if (flags.yes) return "all";
        return isConfirmed ? "plan" : "none";
      },
    });
  const [deployed] = await withAnswers(answers, context, deploy);
  await noteUnpinned(api, stack, context);
  if (!flags.detach) await watch(api, stack, deployed, { ...flags, knownNotes }, context);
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
  // Like Compose, and unlike `docker stack deploy`, it does not exit with 0 if it has not seen the result.
  if (compose) context.signal.throwIfAborted();
  if (startedAtMs === undefined || context.signal.aborted) return;
  const seconds = (context.clock.monotonic() - startedAtMs) / 1_000;
  context.out.write(`Done in ${seconds.toFixed(1)} s.\n`);
}

/** Advises a rollback only if it is possible and changes a service. The swarm may have rolled back all of them by itself. */
async function wayBack(api: Api, stack: string): Promise<string | undefined> {
  const asked = send(api, "POST /skep/v1/stacks/:name/rollback", { name: stack, body: {} });
  const plan = await asked.catch(onCode(undefined));
  if (!plan || plan.Services.length + plan.Removed.length === 0) return undefined;
  const target = plan.Release ? `release ${plan.Release.Number}` : "its previous deployment";
  return `Return the whole stack to ${target}: swarm stack rollback ${stack}`;
}

/** The services of the files, which an earlier deployment has written. */
async function unchanged(api: Api, { name, services }: Stack): Promise<readonly Deployed[]> {
  const live = await listServices(api, stackFilters(name), false);
  const ids = new Map(live.map(({ ID, Spec }) => [Spec.Name, ID]));
  return services.map(({ Name = "" }) => ({ ID: ids.get(Name) ?? Name, Name, Changed: false }));
}

/** Points out the services that would leave their data behind. That takes several nodes, and the policy `start-empty`. */
async function noteUnpinned(
  api: Api,
  { services, compose }: Stack,
  { err }: Context,
): Promise<void> {
  const unpinned = services.filter((spec) => unpinnedVolumes(spec).length > 0);
  if (unpinned.length === 0) return;
  const { Swarm } = await send(api, "GET /info");
  if ((Swarm.Nodes ?? 1) < 2 || waitsForVolumes(Swarm)) return;
  // The deployment has made these sticky.
  if (compose && mayLackDefaultPolicy(Swarm)) return;
  for (const spec of unpinned)
    err.write(
      `Note: if its node is lost, ${spec.Name} starts elsewhere without the data in ${unpinnedVolumes(spec).join(", ")}. ` +
        `To pin it, add this line to its deploy.labels: ${STICKY.key}: ${STICKY.value}\n`,
    );
}
