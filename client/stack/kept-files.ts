/** The Compose files that a stack was deployed from, kept in a config of the stack so that every client removes them with it. */
import type { KeptFile } from "../../lib/docker-api/stack-types.ts";
import type { Stack } from "../compose/load.ts";
import { NAMESPACE_LABEL } from "../compose/objects.ts";
import { STACK_FILES_LABEL } from "../../lib/docker-api/labels.ts";
import type { SecretOrConfig } from "../../lib/docker-api/types.ts";
import { isSwarmError, SwarmError } from "../../lib/errors.ts";
import { send, type Api } from "../api.ts";
import type { Work } from "../work.ts";
import { stackFilters } from "./stack-objects.ts";

const FORMAT = 1;

/** The content of the config. */
interface Kept {
  readonly Format?: number;
  readonly Files?: readonly KeptFile[];
}

const versionOf = ({ Spec }: SecretOrConfig): number =>
  Number(Spec.Labels?.[STACK_FILES_LABEL]) || 0;

/** The configs with the stack's files, the newest first. There are several only after an interrupted deployment. */
async function readConfigs(api: Api, stack: string): Promise<readonly SecretOrConfig[]> {
  const query = { filters: stackFilters(stack) };
  const all = await send(api, "GET /configs", { query });
  return all.filter((one) => versionOf(one) > 0).toSorted((a, b) => versionOf(b) - versionOf(a));
}

/** The labels that all services have, so that a role that is limited to one of them can access the config too. */
function commonLabels({ services }: Stack): Readonly<Record<string, string>> {
  const common = Object.entries(services[0]?.Labels ?? {}).filter(
    ([key, value]) =>
      !/^(?:skep|com\.docker)\./.test(key) &&
      services.every(({ Labels }) => Labels?.[key] === value),
  );
  return Object.fromEntries(common);
}

/** Replaces the kept files. If the swarm refuses them, for example as too large, the stack has none. */
export async function keepFiles({ api, onWarning }: Work, stack: Stack): Promise<void> {
  const Files = stack.files.map(({ path, bytes }): KeptFile => {
    return { Path: path, Data: Buffer.from(bytes).toString("base64") };
  });
  const Data = Buffer.from(JSON.stringify({ Format: FORMAT, Files })).toString("base64");
  const earlier = await readConfigs(api, stack.name);
  const [newest] = earlier;
  const isSame = newest?.Spec.Data === Data;
  const version = String(newest ? versionOf(newest) + 1 : 1);
  const Labels = {
    ...commonLabels(stack),
    [NAMESPACE_LABEL]: stack.name,
    [STACK_FILES_LABEL]: version,
  };
  const body = { Name: `${stack.name}.compose.${version}`, Labels, Data };
  const attempt = async (request: Promise<unknown>): Promise<void> => {
    try {
      await request;
    } catch (error) {
      if (!isSwarmError(error, "invalid", "exists", "not-found", "denied", "exhausted"))
        throw error;
      onWarning(
        `The stack is deployed, but its Compose files could not be kept with it: ${error.message}`,
      );
    }
  };
  if (Files.length === 0)
    onWarning(
      "The Compose files are not kept with the stack, because they contain the content of a secret.",
    );
  else if (!isSame) await attempt(send(api, "POST /configs/create", { body }));
  for (const { ID } of earlier.slice(isSame ? 1 : 0))
    await attempt(send(api, "DELETE /configs/:id", { id: ID }));
}

/**
 * The files of the last deployment through this library.
 * @throws SwarmError `not-found` if there are none
 */
export async function readKeptFiles(api: Api, stack: string): Promise<readonly KeptFile[]> {
  const [newest] = await readConfigs(api, stack);
  if (!newest)
    throw new SwarmError(
      "not-found",
      `no Compose file is kept for stack ${stack}: only "swarm stack deploy" keeps one, and "swarm stack ls" lists the stacks`,
    );
  const text = Buffer.from(newest.Spec.Data ?? "", "base64").toString();
  let kept: Kept | null = null;
  try {
    kept = JSON.parse(text) as Kept | null;
  } catch {
    // Reported below.
  }
  if (kept?.Format === FORMAT && Array.isArray(kept.Files)) return kept.Files;
  throw new SwarmError(
    "failed-precondition",
    `config ${newest.Spec.Name} is damaged, or was written by a newer version: deploy the stack again, or upgrade`,
  );
}
