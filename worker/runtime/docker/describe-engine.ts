import type Docker from "dockerode";
import { onCode } from "../../../lib/errors.ts";
import { splitPair } from "../../../lib/split-pair.ts";
import { make } from "../../../proto/codec.ts";
import type { EngineDescriptionPlugin, GenericResource } from "../../../proto/generated.ts";
import type { RuntimeDescription } from "../runtime.ts";
import { engineCall } from "./engine-client.ts";

interface EngineGeneric {
  readonly NamedResourceSpec?: { readonly Kind: string; readonly Value: string };
  readonly DiscreteResourceSpec?: { readonly Kind: string; readonly Value: number };
}

/** The fields that are used from the engine's `info` response. */
export interface EngineInfo {
  readonly ServerVersion: string;
  readonly Labels: readonly string[] | null;
  readonly Architecture: string;
  readonly OSType: string;
  readonly NCPU: number;
  readonly MemTotal: number;
  readonly GenericResources?: readonly EngineGeneric[] | null;
  readonly Plugins: Readonly<Record<string, readonly string[] | null>>;
}

/** The fields that are used from a managed plugin. */
export interface ManagedPlugin {
  readonly Name: string;
  readonly Enabled: boolean;
  readonly Config: { readonly Interface: { readonly Types: readonly string[] | null } };
}

function pluginsOf(plugins: EngineInfo["Plugins"]): readonly EngineDescriptionPlugin[] {
  return Object.entries(plugins).flatMap(([type, names]) =>
    (names ?? []).map((name) => ({ type, name })),
  );
}

function genericOf(resource: EngineGeneric): readonly GenericResource[] {
  const { NamedResourceSpec: named, DiscreteResourceSpec: discrete } = resource;
  if (named) return [{ resource: "named", named: { kind: named.Kind, value: named.Value } }];
  if (!discrete) return [];
  return [{ resource: "discrete", discrete: { kind: discrete.Kind, value: discrete.Value } }];
}

/** Swarm mode's names for the types of managed plugins. */
const MANAGED_TYPES: ReadonlyMap<string, string> = new Map([
  ["volumedriver", "Volume"],
  ["networkdriver", "Network"],
  ["logdriver", "Log"],
]);

/**
 * The enabled plugins that were installed with `docker plugin install`. The engine's own lists lack some of them,
 * especially log drivers. Their names include the tag: a search for `loki` finds `loki:latest`.
 */
function managedPluginsOf(plugins: readonly ManagedPlugin[]): readonly EngineDescriptionPlugin[] {
  return plugins
    .filter((plugin) => plugin.Enabled)
    .flatMap(({ Name: name, Config: config }) =>
      (config.Interface.Types ?? []).flatMap((text) => {
        const [, word = ""] = /^docker\.([a-z]+)\//.exec(text) ?? [];
        const type = MANAGED_TYPES.get(word);
        return type === undefined ? [] : [{ type, name }];
      }),
    );
}

export function toDescription(
  info: EngineInfo,
  managed: readonly ManagedPlugin[],
): RuntimeDescription {
  const plugins = [...pluginsOf(info.Plugins), ...managedPluginsOf(managed)];
  const unique = new Map(plugins.map((plugin) => [`${plugin.type}/${plugin.name}`, plugin]));
  return {
    runtimes: ["docker"],
    engineVersion: info.ServerVersion,
    labels: Object.fromEntries((info.Labels ?? []).map(splitPair)),
    // Sorted, because any change makes the node resend its description.
    plugins: [...unique].toSorted(([a], [b]) => (a < b ? -1 : 1)).map(([, plugin]) => plugin),
    architecture: info.Architecture,
    os: info.OSType,
    resources: make("Resources", {
      nanoCpus: info.NCPU * 1e9,
      memoryBytes: info.MemTotal,
      generic: (info.GenericResources ?? []).flatMap(genericOf),
    }),
  };
}

/** The engine's managed plugins. Podman has none, and a proxy may refuse the request. */
async function managedPlugins(
  docker: Docker,
  signal: AbortSignal,
): Promise<readonly ManagedPlugin[]> {
  return engineCall(() => docker.listPlugins(), signal).catch(
    onCode([], "not-found", "denied", "unimplemented"),
  );
}

export async function describeEngine(
  docker: Docker,
  signal: AbortSignal,
): Promise<RuntimeDescription> {
  const info: EngineInfo = await engineCall(() => docker.info(), signal);
  return toDescription(info, await managedPlugins(docker, signal));
}
