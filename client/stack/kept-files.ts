/** The Compose files that a stack was deployed from, kept in a config of the stack so that every client removes them with it. */
import { isDeepStrictEqual } from "node:util";
import { NO_REVISION, type KeptFile, type KeptStack } from "../../contract/api/stack-types.ts";
import type { StackInputs } from "../compose/inputs.ts";
import { placeholdersIn } from "../compose/placeholder.ts";
import type { Stack } from "../compose/load.ts";
import { STACK_FILES_LABEL, STACK_LABEL, TEAM_LABEL } from "../../contract/api/labels.ts";
import type { SecretOrConfig } from "../../contract/api/types.ts";
import { failedPrecondition, isSwarmError, SwarmError } from "../../lib/errors.ts";
import { send, type Api } from "../api.ts";
import type { Work } from "../work.ts";
import type { StackEdit } from "./edit.ts";
import type { VersionNames } from "./file-versions.ts";
import { stackFilters } from "./stack-objects.ts";

/** Format 1 has no inputs, and format 3 is for Compose mode. A version that ignored either would deploy something else. */
function formatOf(inputs: StackInputs | undefined): number {
  if (!inputs) return 1;
  return inputs.Paths ? 3 : 2;
}

interface Effect {
  readonly isChanged: boolean;
  readonly versions: VersionNames;
}

interface Kept {
  readonly Format: number;
  readonly Files: readonly KeptFile[];
  readonly Inputs?: StackInputs | undefined;
  /** Absent in the records of earlier releases. */
  readonly Versions?: VersionNames;
}

const versionOf = ({ Spec }: SecretOrConfig): number =>
  Number(Spec.Labels?.[STACK_FILES_LABEL]) || 0;

/** The configs with the stack's files, the newest first. There are several only after an interrupted deployment. */
export function filesIn(all: readonly SecretOrConfig[]): readonly SecretOrConfig[] {
  return all.filter((one) => versionOf(one) > 0).toSorted((a, b) => versionOf(b) - versionOf(a));
}

async function readConfigs(api: Api, stack: string): Promise<readonly SecretOrConfig[]> {
  return filesIn(await send(api, "GET /configs", { query: { filters: stackFilters(stack) } }));
}

/** The labels that all services have, so that a role that is limited to one of them can access the config too. */
export function commonLabels({ services }: Stack): Readonly<Record<string, string>> {
  const common = Object.entries(services[0]?.Labels ?? {}).filter(
    ([key, value]) =>
      !/^(?:skep|com\.docker)\./.test(key) &&
      services.every(({ Labels }) => Labels?.[key] === value),
  );
  return Object.fromEntries(common);
}

function keptOf({ files, inputs: Inputs }: Stack, Versions: VersionNames): Kept {
  const Files = files.map(({ path, bytes }): KeptFile => {
    return { Path: path, Data: Buffer.from(bytes).toString("base64") };
  });
  return {
    Format: formatOf(Inputs),
    Files,
    Inputs,
    ...(Object.keys(Versions).length > 0 && { Versions }),
  };
}

/** `spec` as the config that follows `newest`. */
function following(
  stack: string,
  { Labels, Data }: Omit<SecretOrConfig["Spec"], "Name">,
  newest: SecretOrConfig | undefined,
): SecretOrConfig["Spec"] {
  const version = String(newest ? versionOf(newest) + 1 : 1);
  const own = { [STACK_LABEL]: stack, [STACK_FILES_LABEL]: version };
  return { Name: `${stack}.compose.${version}`, Labels: { ...Labels, ...own }, Data };
}

function nextConfig(
  stack: Stack,
  versions: VersionNames,
  newest: SecretOrConfig | undefined,
): SecretOrConfig["Spec"] {
  const Data = Buffer.from(JSON.stringify(keptOf(stack, versions))).toString("base64");
  return following(stack.name, { Labels: commonLabels(stack), Data }, newest);
}

/** Turns the refusal of a request into a warning that begins with `effect`. */
export async function orWarn(
  { onWarning }: Work,
  request: Promise<unknown>,
  effect = "The stack is deployed, but its Compose files could not be kept with it",
): Promise<void> {
  try {
    await request;
  } catch (error) {
    if (!isSwarmError(error, "invalid", "exists", "not-found", "denied", "exhausted")) throw error;
    onWarning(`${effect}: ${error.message}`);
  }
}

/** A refusal is only a warning. */
export async function removeConfigs(work: Work, configs: readonly SecretOrConfig[]): Promise<void> {
  for (const { ID } of configs)
    await orWarn(work, send(work.api, "DELETE /configs/:id", { id: ID }));
}

/**
 * Replaces the kept files. If the swarm refuses them, for example as too large, the stack has none. A deployment that
 * has changed a service makes a new revision even of the same files.
 */
export async function keepFiles(
  work: Work,
  stack: Stack,
  { isChanged, versions }: Effect,
): Promise<void> {
  const earlier = await readConfigs(work.api, stack.name);
  const body = nextConfig(stack, versions, earlier[0]);
  const isSame = !isChanged && earlier[0]?.Spec.Data === body.Data;
  if (stack.files.length === 0)
    work.onWarning(
      "The Compose files are not kept with the stack, because they contain the content of a secret.",
    );
  else if (!isSame) await orWarn(work, send(work.api, "POST /configs/create", { body }));
  await removeConfigs(work, earlier.slice(isSame ? 1 : 0));
}

/** Makes an earlier config's files the kept ones, as a new revision. Without `files`, the stack has none. */
export async function restoreFiles(
  work: Work,
  stack: string,
  files: SecretOrConfig["Spec"] | undefined,
): Promise<void> {
  const earlier = await readConfigs(work.api, stack);
  const isSame = earlier[0]?.Spec.Data === files?.Data;
  if (files && !isSame) {
    // The stack may have another owner by now.
    const { [TEAM_LABEL]: __, ...Labels } = files.Labels ?? {};
    const body = following(stack, { Labels, Data: files.Data }, earlier[0]);
    await send(work.api, "POST /configs/create", { body });
  }
  await removeConfigs(work, earlier.slice(isSame ? 1 : 0));
}

function conflict(stack: string): SwarmError {
  return new SwarmError(
    "exists",
    `stack ${stack} has been deployed or removed since this edit began, so nothing was changed: ` +
      "read its files again, and apply your change to them",
  );
}

async function configsAt(
  api: Api,
  stack: string,
  revision: string,
): Promise<readonly SecretOrConfig[]> {
  const configs = await readConfigs(api, stack);
  if ((configs[0]?.ID ?? NO_REVISION) !== revision) throw conflict(stack);
  return configs;
}

/**
 * Keeps the edited files, and then deploys. Names are unique, so of several edits of one revision only one creates the next
 * config. It is removed again if `deploy` fails, so that the edit can be repeated.
 * @throws SwarmError `exists` if the stack has been deployed since the edit began
 */
export async function keepEdit<T>(
  work: Work,
  stack: Stack,
  { revision, base, baseVersions = {}, isChanged, versions }: StackEdit & Effect,
  deploy: () => Promise<T>,
): Promise<T> {
  const { api } = work;
  const earlier = await configsAt(api, stack.name, revision);
  const isSame =
    base && !isChanged && isDeepStrictEqual(keptOf(base, baseVersions), keptOf(stack, versions));
  if (isSame || stack.files.length === 0) return deploy();
  const body = nextConfig(stack, versions, earlier[0]);
  const { ID } = await send(api, "POST /configs/create", { body }).catch((error: unknown) => {
    throw base && isSwarmError(error, "exists") ? conflict(stack.name) : error;
  });
  const result = await deploy().catch(async (error: unknown) => {
    await send(api, "DELETE /configs/:id", { id: ID });
    throw error;
  });
  await removeConfigs(work, earlier);
  return result;
}

/** The JSON in a config; null if it has none. */
export function readJson<T>({ Spec }: SecretOrConfig): T | null {
  try {
    return JSON.parse(Buffer.from(Spec.Data ?? "", "base64").toString()) as T | null;
  } catch {
    return null;
  }
}

function parse(config: SecretOrConfig): Kept {
  const kept = readJson<Kept>(config);
  if (kept && kept.Format === formatOf(kept.Inputs) && Array.isArray(kept.Files)) return kept;
  throw failedPrecondition(
    `config ${config.Spec.Name} is damaged, or was written by a newer version: deploy the stack again, or upgrade`,
  );
}

/**
 * What is kept at `revision`; undefined for {@link NO_REVISION}.
 * @throws SwarmError `exists` unless that is the stack's current revision
 */
export async function readRevision(
  api: Api,
  stack: string,
  revision: string,
): Promise<Kept | undefined> {
  const [newest] = await configsAt(api, stack, revision);
  return newest && parse(newest);
}

/**
 * The files of the last deployment through this library, and the names of their inputs.
 * @throws SwarmError `not-found` if there are none
 */
export async function readKeptStack(api: Api, stack: string): Promise<KeptStack> {
  const [newest] = await readConfigs(api, stack);
  if (!newest)
    throw new SwarmError(
      "not-found",
      `no Compose file is kept for stack ${stack}: only "swarm stack deploy" keeps one, and "swarm stack ls" lists the stacks`,
    );
  // A list has no data for a viewer, who is told why by this request.
  const whole = newest.Spec.Data ? newest : await send(api, "GET /configs/:id", { id: newest.ID });
  const { Files, Inputs: inputs } = parse(whole);
  if (!inputs) return { Files, Revision: newest.ID };
  const { Directory, Profiles, AllowPrivileged, Variables, Texts } = inputs;
  const Inputs = {
    Directory: placeholdersIn(Directory).length > 0 ? "" : Directory,
    Profiles,
    AllowPrivileged,
    Variables: [...new Set(Object.values(Variables).flatMap((one) => Object.keys(one)))].toSorted(),
    Paths: Object.keys(Texts).toSorted(),
  };
  return { Files, Revision: newest.ID, Inputs };
}

export async function readKeptFiles(api: Api, stack: string): Promise<readonly KeptFile[]> {
  return (await readKeptStack(api, stack)).Files;
}
