import { invalid } from "../../lib/errors.ts";
import { linesOf } from "../../lib/text-file.ts";
import { notFound } from "../../client/transport/errors.ts";
import { send, type Api } from "../../client/api.ts";
import type {
  ConfigReference,
  NetworkAttachment,
  SecretReference,
} from "../../contract/api/service-types.ts";
import { readText, type Context } from "../context.ts";
import { fromEnvironment } from "../flags/option.ts";
import type { FileReference } from "../flags/references.ts";

export function resolveNetworks(
  api: Api,
  networks: readonly NetworkAttachment[] = [],
): Promise<readonly NetworkAttachment[]> {
  return Promise.all(
    networks.map(async (attachment) => {
      const network = await send(api, "GET /networks/:id", {
        id: attachment.Target ?? "",
        query: { scope: "swarm" },
      });
      return { ...attachment, Target: network.Id };
    }),
  );
}

/** Adds the IDs to secret references. Rejects duplicate targets. */
export async function resolveSecrets(
  api: Api,
  references: readonly FileReference[] = [],
): Promise<readonly SecretReference[]> {
  const ids = await resolveIds(api, "secret", references);
  return references.map(({ source, file }) => ({
    File: file,
    SecretID: ids.get(source) ?? "",
    SecretName: source,
  }));
}

/** Adds the IDs to config references. Rejects duplicate targets. */
export async function resolveConfigs(
  api: Api,
  references: readonly FileReference[] = [],
): Promise<readonly ConfigReference[]> {
  const ids = await resolveIds(api, "config", references);
  return references.map(({ source, file }) => ({
    File: file,
    ConfigID: ids.get(source) ?? "",
    ConfigName: source,
  }));
}

async function resolveIds(
  api: Api,
  kind: "secret" | "config",
  references: readonly FileReference[],
): Promise<ReadonlyMap<string, string>> {
  if (references.length === 0) return new Map();
  const targets = references.map((reference) => reference.file.Name);
  const twice = targets.find((target, index) => targets.indexOf(target) !== index);
  if (twice !== undefined) throw invalid(`duplicate ${kind} target for ${twice} not allowed`);
  const names = [...new Set(references.map((reference) => reference.source))];
  const found = await send(api, `GET /${kind}s`, { query: { filters: { name: names } } });
  // The name filter also matches prefixes, so look up the exact names in the result.
  const ids = new Map(found.map((object) => [object.Spec.Name, object.ID]));
  const missing = names.find((name) => !ids.has(name));
  if (missing !== undefined) throw notFound(kind, missing);
  return ids;
}

/** Reads the `KEY=value` lines of `--env-file`s. `KEY` without a value takes it from this process's environment. */
export async function readEnvFiles(
  paths: readonly string[] = [],
  context: Context,
): Promise<readonly string[]> {
  const lines: string[] = [];
  for (const path of paths) {
    const text = await readText(path, context);
    for (const [index, raw] of linesOf(text).entries()) {
      const line = raw.trimStart();
      if (line === "" || line.startsWith("#")) continue;
      if (line.startsWith("="))
        throw invalid(`${path} line ${index + 1}: there is no name before the "="`);
      if (/^[^=]*\s[^=]*(=|$)/.test(line.split("=")[0] ?? ""))
        throw invalid(`${path} line ${index + 1}: a variable's name has no white space`);
      lines.push(...fromEnvironment([line], context));
    }
  }
  return lines;
}
