import type { Stack } from "../../compose/load.ts";
import type { Info } from "../../lib/docker-api/types.ts";
import { SwarmError } from "../../lib/errors.ts";
import type { Engine } from "../../client/engine.ts";
import type { Context } from "../context.ts";
import { STICKY, unpinnedVolumes } from "../overview/volumes.ts";
import { deployStack, type DeployOptions, type ResolveImage } from "./deploy.ts";
import { planStack, type StackPlan } from "./plan.ts";
import { readStackObjects } from "./stack-objects.ts";
import { watchStack } from "./watch-stack.ts";

/** How a stack is deployed; the flags of `stack deploy` and `apply`. */
export interface ApplyFlags {
  readonly detach?: boolean;
  readonly plan?: boolean;
  /** The plan that is to be carried out, and no other. */
  readonly planned?: string;
  readonly prune?: boolean;
  readonly resolveImage?: ResolveImage;
  readonly withRegistryAuth?: boolean;
}

/** Decides whether a plan is carried out. */
export type Confirm = (plan: StackPlan) => Promise<boolean>;

/** The text of a plan that is only shown. */
function planText({ lines, notes, id }: StackPlan): string {
  const text = [...lines, ...notes].map((line) => `${line}\n`).join("");
  return lines.length === 0
    ? `Nothing would change.\n${text}`
    : `${text}\nNothing was changed. To deploy this plan and no other, add --planned ${id}\n`;
}

/**
 * Shows the plan of a stack, or deploys it and waits until it runs. With `confirm`, the plan is shown to it first, and
 * applies only if nothing has changed since.
 */
export async function applyStack(
  engine: Engine,
  stack: Stack,
  flags: ApplyFlags,
  context: Context,
  confirm?: Confirm,
): Promise<void> {
  const options: DeployOptions = {
    prune: flags.prune === true,
    resolveImage: flags.resolveImage ?? "always",
    withRegistryAuth: flags.withRegistryAuth === true,
  };
  let present = await readStackObjects(engine, stack.name);
  let planned = flags.planned;
  if (flags.plan || (confirm && planned === undefined)) {
    const plan = await planStack(engine, stack, present, options, context);
    if (flags.plan) {
      context.out.write(planText(plan));
      return;
    }
    if (!(await confirm?.(plan))) return;
    planned = plan.id;
    present = await readStackObjects(engine, stack.name);
  }
  if (planned !== undefined) {
    const { id } = await planStack(engine, stack, present, options, context);
    if (id !== planned) throw outdated(planned);
  }
  const deployed = await deployStack(engine, stack, present, options, context);
  await noteUnpinned(engine, stack, context);
  if (!flags.detach) await watchStack(engine, deployed, context);
}

/** Points out the services that would leave their data behind. In a swarm of one node they cannot. */
async function noteUnpinned(engine: Engine, { services }: Stack, { err }: Context): Promise<void> {
  const unpinned = services.filter((spec) => unpinnedVolumes(spec).length > 0);
  if (unpinned.length === 0) return;
  const { Swarm } = await engine.request<Info>({ method: "GET", path: "/info" });
  if ((Swarm.Nodes ?? 1) < 2) return;
  for (const spec of unpinned)
    err.write(
      `Note: if its node is lost, ${spec.Name} starts elsewhere without the data in ${unpinnedVolumes(spec).join(", ")}. ` +
        `To pin it, add this line to its deploy.labels: ${STICKY.key}: ${STICKY.value}\n`,
    );
}

/** A change after this check is noticed by the version of the service. */
function outdated(planned: string): SwarmError {
  return new SwarmError(
    "failed-precondition",
    `the files or the swarm have changed since plan ${planned} was made, so nothing was deployed: ` +
      "see with --plan what would change now",
  );
}
