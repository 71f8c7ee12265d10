/** Sends a project to a manager, which plans its deployment and stores it. */
import { createHash } from "node:crypto";
import { gzipSync } from "node:zlib";
import { recipeOf } from "../../compose/build-plan.ts";
import type { Stack } from "../../compose/load.ts";
import { serviceNameOf } from "../../compose/objects.ts";
import { projectJson } from "../../compose/project-json.ts";
import type {
  Deployed,
  DeployedStack,
  KeptFile,
  LocalFacts,
  PlannedStack,
  ResolveImage,
  StackPlan,
  StackQuestions,
  StackReport,
  StackRequest,
} from "../../contract/api/stack-types.ts";
import { imagesIn, registriesOf } from "../../contract/views/images.ts";
import { assert } from "../../lib/assert.ts";
import { failedPrecondition, hasReason, isSwarmError } from "../../lib/errors.ts";
import { send, type Api } from "../api.ts";
import type { RegistryLogins } from "../calls/pin-image.ts";
import { keepsNoRecords } from "./record.ts";
import type { StackWork } from "./steps.ts";

/** Each is the field of that name in a {@link StackRequest}. */
export interface DeployOptions {
  readonly resolveImage?: ResolveImage | undefined;
  /**
   * The registry logins. They are used to look up digests, and are stored with the services for their nodes.
   * @default none
   */
  readonly logins?: RegistryLogins | undefined;
  readonly prune?: boolean | undefined;
  readonly sparesInactive?: boolean | undefined;
  readonly changesMode?: boolean | undefined;
  readonly https?: readonly string[] | undefined;
  readonly httpsOptions?: readonly string[] | undefined;
  readonly data?: Readonly<Record<string, "keep" | "leave">> | undefined;
  readonly shared?: readonly string[] | undefined;
  readonly handOver?: readonly string[] | undefined;
  readonly handsOverRenamed?: boolean | undefined;
  readonly planned?: string | undefined;
}

/** For a caller that asks questions and copies data. */
export interface LocalOptions extends DeployOptions {
  readonly local?: LocalFacts;
  readonly consent?: StackRequest["Consent"];
  readonly oneOff?: string;
  readonly noRecreate?: StackRequest["NoRecreate"];
}

export type StackReply = DeployedStack | PlannedStack | StackQuestions;

/** The `Project` of a request. The arguments and secrets of builds stay on this machine. */
function packProject(stack: Stack): string {
  const recipes = new Map(
    stack.builds?.map((build) => [
      serviceNameOf(stack.name, build.key),
      createHash("sha256").update(recipeOf(build)).digest("hex"),
    ]),
  );
  return gzipSync(projectJson({ ...stack, recipes }), { level: 1 }).toString("base64");
}

async function loginsFor(
  { services }: Stack,
  logins: RegistryLogins,
): Promise<StackRequest["RegistryAuths"]> {
  const registries = services.flatMap((spec) => registriesOf(imagesIn(spec)));
  const found = [...new Set(registries)].map(async (serveraddress) => {
    const login = await logins(serveraddress);
    return login ? [{ ...login, serveraddress }] : [];
  });
  return (await Promise.all(found)).flat();
}

/** Refuses a manager of 0.6.0, which ignores the fields that it does not know. It also lacks the route for rollouts. */
export async function mustPlanStacks(api: Api): Promise<void> {
  await send(api, "GET /skep/v1/rollouts").catch((error: unknown) => {
    if (!hasReason(error, "unknown-request")) return;
    throw failedPrecondition(
      "this manager is too old to plan a deployment or a rollback, so nothing was changed. Next: swarm upgrade",
      { details: { reason: "unsupported-release" } },
    );
  });
}

/** Explains the refusals of servers that cannot plan a project. */
async function explainRefusal(api: Api, error: unknown): Promise<never> {
  if (isSwarmError(error, "invalid")) await mustPlanStacks(api);
  if (isSwarmError(error, "not-found") && hasReason(error, "unknown-request"))
    throw keepsNoRecords();
  throw error;
}

/** A plan and a deployment have the same request, so they cannot differ. */
export async function sendStack(
  api: Api,
  action: "plan" | "deploy",
  stack: Stack,
  options: LocalOptions,
): Promise<StackReply> {
  const body: StackRequest = {
    Project: packProject(stack),
    Local: options.local,
    ResolveImage: options.resolveImage,
    RegistryAuths: options.logins && (await loginsFor(stack, options.logins)),
    Prune: options.prune,
    SparesInactive: options.sparesInactive,
    ChangesMode: options.changesMode,
    Https: options.https,
    HttpsOptions: options.httpsOptions,
    Data: options.data,
    Shared: options.shared,
    HandOver: options.handOver,
    HandsOverRenamed: options.handsOverRenamed,
    Planned: options.planned,
    Consent: options.consent,
    OneOff: options.oneOff,
    NoRecreate: options.noRecreate,
  };
  const route = `POST /skep/v1/stacks/:name${action === "plan" ? "/plan" : ""}` as const;
  const reply = await send(api, route, { name: stack.name, body }).catch((error: unknown) =>
    explainRefusal(api, error),
  );
  if ("Questions" in reply) return reply;
  assert(!("Problems" in reply), "errors in the files are a refusal");
  return "Plan" in reply ? reply.Plan : reply;
}

export const isPlan = (reply: StackReply): reply is PlannedStack => "Effects" in reply;

/** Passes on what a manager has reported. */
export function report(
  { onWarning, onStep }: StackWork,
  { Warnings, Steps = [] }: StackReport,
): void {
  for (const warning of Warnings) onWarning(warning);
  for (const step of Steps) onStep(step);
}

/**
 * What deploying `stack` would change. Writes nothing.
 * @throws SwarmError `invalid` with every error, each with its place in the files; `failed-precondition` if it needs answers
 */
export async function planStack(
  work: StackWork,
  stack: Stack,
  options: DeployOptions,
): Promise<StackPlan> {
  const reply = await sendStack(work.api, "plan", stack, options);
  assert(isPlan(reply), "without local facts, questions are a refusal");
  const { Warnings: _, ...plan } = reply;
  report(work, reply);
  return plan;
}

/**
 * Deploys all of `stack` at once, or nothing.
 * @throws what {@link planStack} throws, and SwarmError `failed-precondition` if the plan has changed
 */
export async function deployStack(
  work: StackWork,
  stack: Stack,
  options: DeployOptions,
): Promise<readonly Deployed[]> {
  const reply = await sendStack(work.api, "deploy", stack, options);
  assert(!isPlan(reply) && !("Questions" in reply), "without local facts, nothing comes first");
  report(work, reply);
  return reply.Services;
}

/**
 * The Compose files of the last deployment.
 * @throws SwarmError `not-found` if none are kept
 */
export async function readKeptFiles(api: Api, name: string): Promise<readonly KeptFile[]> {
  return (await send(api, "GET /skep/v1/stacks/:name/files", { name })).Files;
}
