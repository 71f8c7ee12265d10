import { formatVersion, type ApiVersion } from "./api-version.ts";
import { withFieldsOf, type FieldPath } from "./json-fields.ts";
import { JsonObject } from "./json-object.ts";
import type { Json } from "./translate/common.ts";

/** Request bodies with fields that older versions do not have. */
type Body = "service" | "swarm init";

/** Replies that the local engine contributes to, and from which newer versions have removed fields. */
type Part = "event" | "info" | "disk usage";

/** A capability of a version that is more than a request field. */
type Ability =
  | "JSON errors"
  | "templates"
  | "service status"
  | "cluster volumes"
  | "log types"
  | "pruning of anonymous volumes only"
  | "disk usage by type"
  | "network status"
  | "event formats"
  | "disk usage totals"
  | "JSON lines";

interface Change {
  readonly brings?: readonly Ability[];
  /**
   * New fields of requests. Before a field of ports is added here, `readSpec` in routes/services.ts must pass the
   * stored ports to `knownBody` too.
   */
  readonly accepts?: Partial<Readonly<Record<Body, readonly FieldPath[]>>>;
  /** Fields that replies no longer have. An older engine still sends them. */
  readonly drops?: Partial<Readonly<Record<Part, readonly FieldPath[]>>>;
}

const CONTAINER = "TaskTemplate.ContainerSpec";
const RESOURCES = "TaskTemplate.Resources";

/**
 * What each version changed in the swarm's part of Docker's API, and in the replies to which Skep and the engine
 * behind it both contribute. Versions without a row changed nothing there. Like Docker, Skep accepts in every
 * version what is not listed, and replies contain the new fields of later versions unless an ability governs them.
 *
 * Source: moby's `api/docs/CHANGELOG.md`, and its routers for versions before 1.42.
 */
const CHANGES: ReadonlyMap<ApiVersion, Change> = new Map<ApiVersion, Change>([
  [1024, { brings: ["JSON errors"] }],
  [1037, { brings: ["templates"] }],
  [1039, { accepts: { "swarm init": ["DefaultAddrPool", "SubnetSize"] } }],
  [
    1040,
    {
      accepts: {
        "swarm init": ["DataPathPort"],
        service: [
          `${CONTAINER}.Sysctls`,
          `${CONTAINER}.Privileges.CredentialSpec.Config`,
          `${CONTAINER}.Configs[ConfigID].Runtime`,
          "TaskTemplate.Placement.MaxReplicas",
        ],
      },
    },
  ],
  [
    1041,
    {
      brings: ["service status"],
      accepts: {
        service: [
          `${CONTAINER}.CapabilityAdd`,
          `${CONTAINER}.CapabilityDrop`,
          `${CONTAINER}.Ulimits`,
          `${RESOURCES}.Limits.Pids`,
          "Mode.ReplicatedJob",
          "Mode.GlobalJob",
        ],
      },
    },
  ],
  [
    1042,
    {
      brings: [
        "cluster volumes",
        "log types",
        "pruning of anonymous volumes only",
        "disk usage by type",
      ],
      drops: { "disk usage": ["BuilderSize"] },
    },
  ],
  [
    1044,
    {
      accepts: {
        service: [
          `${CONTAINER}.Privileges.Seccomp`,
          `${CONTAINER}.Privileges.AppArmor`,
          `${CONTAINER}.Privileges.NoNewPrivileges`,
          `${CONTAINER}.Healthcheck.StartInterval`,
        ],
      },
      drops: { "disk usage": ["Images[Id].VirtualSize"] },
    },
  ],
  [
    1046,
    {
      accepts: {
        service: [`${CONTAINER}.OomScoreAdj`, `${CONTAINER}.Mounts[Target].TmpfsOptions.Options`],
      },
    },
  ],
  [
    1049,
    {
      drops: {
        info: [
          "RegistryConfig.AllowNondistributableArtifactsCIDRs",
          "RegistryConfig.AllowNondistributableArtifactsHostnames",
          "ContainerdCommit.Expected",
          "RuncCommit.Expected",
          "InitCommit.Expected",
        ],
      },
    },
  ],
  [1050, { drops: { info: ["BridgeNfIptables", "BridgeNfIp6tables"] } }],
  [
    1052,
    {
      brings: ["network status", "event formats", "disk usage totals"],
      accepts: { service: [`${RESOURCES}.SwapBytes`, `${RESOURCES}.MemorySwappiness`] },
      drops: { event: ["status", "id", "from"], info: ["KernelMemoryTCP"] },
    },
  ],
  [
    1053,
    {
      brings: ["JSON lines"],
      drops: { "disk usage": ["LayersSize", "Images", "Containers", "Volumes", "BuildCache"] },
    },
  ],
]);

const SINCE: ReadonlyMap<Ability, ApiVersion> = new Map(
  [...CHANGES].flatMap(([version, { brings = [] }]) => brings.map((one) => [one, version])),
);

/** Whether `version` has the ability. A request that names no version has all. */
export function can(version: ApiVersion | undefined, ability: Ability): boolean {
  return version === undefined || version >= (SINCE.get(ability) ?? Infinity);
}

/** The fields of a request that `version` does not have, with the versions that added them. */
function unknownFields(
  version: ApiVersion | undefined,
  body: Body,
): ReadonlyMap<FieldPath, ApiVersion> {
  const later = [...CHANGES].filter(([since]) => version !== undefined && since > version);
  return new Map(
    later.flatMap(([since, { accepts }]) => (accepts?.[body] ?? []).map((path) => [path, since])),
  );
}

/** Fields that can restrict a container. If a request sets one, it applies even if the request's version lacks it. */
const RESTRICTING: ReadonlySet<FieldPath> = new Set([
  `${CONTAINER}.Sysctls`,
  `${CONTAINER}.CapabilityDrop`,
  `${CONTAINER}.Ulimits`,
  `${CONTAINER}.Privileges.Seccomp`,
  `${CONTAINER}.Privileges.AppArmor`,
  `${CONTAINER}.Privileges.NoNewPrivileges`,
  `${CONTAINER}.Mounts[Target].TmpfsOptions.Options`,
  `${RESOURCES}.Limits.Pids`,
  `${RESOURCES}.SwapBytes`,
]);

/** A request body as its version defines it. */
export interface KnownBody {
  readonly body: JsonObject;
  /** Names the fields that were given and ignored; undefined when there are none. */
  readonly warning: string | undefined;
}

/**
 * The body of a request without the fields that its version does not have. `stored` is what an update replaces: those
 * fields stay as they are, so that an older client cannot remove what it does not know. Those of {@link RESTRICTING} count
 * if they are set.
 */
export function knownBody(
  version: ApiVersion | undefined,
  kind: Body,
  body: JsonObject,
  stored?: () => object,
): KnownBody {
  const unknown = unknownFields(version, kind);
  if (version === undefined || unknown.size === 0) return { body, warning: undefined };
  const given = new Set<FieldPath>();
  withFieldsOf(undefined, body.raw as Json, [...unknown.keys()], (path) => given.add(path));
  const dropped = [...unknown.keys()].filter((path) => !(RESTRICTING.has(path) && given.has(path)));
  const ignored: string[] = [];
  const known = withFieldsOf(stored?.(), body.raw as Json, dropped, (path) =>
    ignored.push(
      `${path.replaceAll(/\[\w+\]/g, "")} (new in API ${formatVersion(unknown.get(path) ?? 0)})`,
    ),
  );
  const why = `ignored, because the request uses API ${formatVersion(version)}`;
  const warning = ignored.length > 0 ? `${why}: ${ignored.join(", ")}` : undefined;
  return { body: new JsonObject(known), warning };
}

/** `reply` without the fields that `version` has dropped. A request that names no version gets them all. */
export function withoutDropped(version: ApiVersion | undefined, part: Part, reply: Json): Json {
  if (version === undefined) return reply;
  const dropped = [...CHANGES].filter(([since]) => since <= version);
  const paths = dropped.flatMap(([, { drops }]) => drops?.[part] ?? []);
  return withFieldsOf(undefined, reply, paths);
}
