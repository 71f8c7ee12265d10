import {
  bootstrapObjects,
  type BootstrapObject,
  type BootstrapOptions,
} from "../../../manager/control/bootstrap.ts";
import { CLUSTER_DEFAULTS } from "../../../manager/control/defaults.ts";
import type { SeededRandom } from "../../../lib/random.ts";
import { make } from "../../../proto/codec.ts";
import {
  IssuanceState,
  NodeAvailability,
  NodeMembership,
  NodeRole,
  NodeState,
  type Node,
  type ClusterSpec,
} from "../../../proto/generated.ts";
import { STORABLE } from "../../../proto/storable.ts";
import { CLUSTER_ID } from "./world.ts";

const certificate = (cn: string, role: NodeRole) =>
  make("Certificate", { cn, role, state: IssuanceState.ISSUED });

/** The object of a node that has joined. Nodes without a zone are drained: they run no tasks. */
function nodeObject(id: string, role: NodeRole, labels: Record<string, string> = {}): Node {
  const drained = labels.zone === undefined;
  return make("Node", {
    id,
    spec: make("NodeSpec", {
      annotations: make("Annotations", { labels }),
      desiredRole: role,
      membership: NodeMembership.ACCEPTED,
      availability: drained ? NodeAvailability.DRAIN : NodeAvailability.ACTIVE,
    }),
    role,
    certificate: certificate(id, role),
    status: make("NodeStatus", { state: NodeState.UNKNOWN }),
  });
}

/** The initial nodes of a cluster by name. */
export interface FirstNodes {
  readonly managers: readonly string[];
  readonly workers: readonly string[];
  /** Nodes that run no tasks and may be promoted to managers. */
  readonly recruits: readonly string[];
}

/** The address pools from which a cluster takes its subnets. */
export type Pool = Pick<BootstrapOptions, "defaultAddressPool" | "subnetSize">;

/** The pools of a cluster that was created without any. */
export const ANY_POOL: Pool = { defaultAddressPool: [], subnetSize: 0 };

/** The initial state of a run. */
export function firstObjects(
  { managers, workers, recruits }: FirstNodes,
  pool: Pool,
  policy: Pick<ClusterSpec, "startsEmpty">,
  random: SeededRandom,
): readonly BootstrapObject[] {
  const [first, ...others] = managers;
  const objects = bootstrapObjects(
    {
      clusterId: CLUSTER_ID,
      // The simulated nodes keep no files, and have no keys.
      spec: { ...CLUSTER_DEFAULTS, ...policy, makesNoBackups: true, plainOverlays: true },
      rootCa: make("RootCa", { caCert: "root" }),
      ...pool,
      vxlanUdpPort: 0,
      createdAtMs: 0,
      node: {
        id: first!,
        certificate: certificate(first!, NodeRole.MANAGER),
        availability: NodeAvailability.DRAIN,
        addr: "",
      },
    },
    random,
  );
  const nodes = [
    ...others.map((id) => ({
      ...nodeObject(id, NodeRole.MANAGER),
      description: make("NodeDescription", { storable: STORABLE }),
    })),
    ...recruits.map((id) => nodeObject(id, NodeRole.WORKER)),
    ...workers.map((id, i) => nodeObject(id, NodeRole.WORKER, { zone: i % 2 === 0 ? "a" : "b" })),
  ];
  // Managers run no agent here.
  const description = make("NodeDescription", { storable: STORABLE });
  const described = objects.map((one) =>
    one.kind === "node" ? { ...one, object: { ...one.object, description } } : one,
  );
  return [...described, ...nodes.map((object) => ({ kind: "node", object }) as const)];
}
