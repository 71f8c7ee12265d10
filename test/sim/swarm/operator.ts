import type { SeededRandom } from "../../../lib/random.ts";
import type { Call } from "../../../proto/call.ts";
import { make } from "../../../proto/codec.ts";
import {
  NodeRole,
  ReadConsistency,
  UpdateServiceRequestRollback,
  type ControlApi,
  type Node,
  type Service,
} from "../../../proto/generated.ts";
import { Person } from "./person.ts";
import type { UserRequest, RequestModules } from "./request.ts";
import { containersOf } from "../../../model/containers.ts";

/** Mean pause between two actions, µs. */
const THINK_US = 3_000_000;

/**
 * A manager that is never demoted. If all managers that a worker knew are replaced while it is away, it cannot find
 * the cluster any more and has to join again, as in swarm mode.
 */
const LASTING = "n1";

const EVERYTHING = { filter: null, page: null, consistency: ReadConsistency.LOCAL } as const;

/** A user who maintains the cluster: promotes and demotes managers, and rotates secrets. */
export class Operator extends Person {
  #rotations = 0;

  constructor(random: SeededRandom, modules: RequestModules) {
    super(THINK_US, random, modules);
  }

  protected draw(): UserRequest {
    const at = this.random.int(10);
    if (at < 4) return (api, call) => this.#setRole(api, call, NodeRole.MANAGER);
    if (at < 7) return (api, call) => this.#setRole(api, call, NodeRole.WORKER);
    if (at < 8) return (api, call) => this.#removeDemoted(api, call);
    return (api, call) => this.#rotate(api, call);
  }

  async #setRole(api: ControlApi, call: Call, desiredRole: NodeRole): Promise<void> {
    const may = ({ id, spec }: Node): boolean =>
      spec?.desiredRole !== desiredRole && (id !== LASTING || desiredRole === NodeRole.MANAGER);
    const others = await this.#machines(api, call, may);
    const node = others[this.random.int(Math.max(1, others.length))];
    if (!node?.spec) return;
    const spec = { ...node.spec, desiredRole };
    await api.updateNode(
      { id: node.id, version: node.meta?.version ?? null, spec, force: false },
      call,
    );
  }

  /** Removes a node that is not a manager. Managers that are told to leave are not removed. */
  async #removeDemoted(api: ControlApi, call: Call): Promise<void> {
    const [node] = await this.#machines(api, call, ({ role }) => role === NodeRole.WORKER);
    if (node) await api.removeNode({ ref: node.id, force: true, seen: "" }, call);
  }

  /** Machines that run no tasks: current, former and possible managers. */
  async #machines(
    api: ControlApi,
    call: Call,
    accepts: (node: Node) => boolean,
  ): Promise<readonly Node[]> {
    const { nodes } = await api.listNodes(EVERYTHING, call);
    return nodes.filter((node) => node.id.startsWith("n") && accepts(node));
  }

  /** Replaces the secret and config of a service by new ones, and removes the old ones. */
  async #rotate(api: ControlApi, call: Call): Promise<void> {
    const { services } = await api.listServices(EVERYTHING, call);
    const users = services.filter(({ spec }) => {
      const container = containersOf(spec?.task).at(-1);
      return container && container.secrets.length + container.configs.length > 0;
    });
    const service = users[this.random.int(Math.max(1, users.length))];
    if (service) await this.#rotateOf(service, api, call);
  }

  async #rotateOf({ id, meta, spec }: Service, api: ControlApi, call: Call): Promise<void> {
    if (spec?.task?.runtime !== "container") return;
    const [sidecar] = spec.task.sidecars;
    const container = sidecar?.container ?? spec.task.container;
    const name = `rotated${++this.#rotations}`;
    const annotations = make("Annotations", { name });
    const data = Buffer.from(name);
    const secrets = [];
    for (const reference of container.secrets) {
      const request = { spec: make("SecretSpec", { annotations, data }) };
      const { secret } = await api.createSecret(request, call);
      secrets.push({ ...reference, secretId: secret?.id ?? "", secretName: name });
    }
    const configs = [];
    for (const reference of container.configs) {
      const request = { spec: make("ConfigSpec", { annotations, data }) };
      const { config } = await api.createConfig(request, call);
      configs.push({ ...reference, configId: config?.id ?? "", configName: name });
    }
    const rotated = { container: { ...container, secrets, configs } };
    const task = {
      ...spec.task,
      ...(sidecar ? { sidecars: [{ ...sidecar, ...rotated }] } : rotated),
    };
    const rollback = UpdateServiceRequestRollback.NONE;
    const version = meta?.version ?? null;
    const request = { id, version, spec: { ...spec, task }, rollback };
    await api.updateService(
      {
        ...request,
        registryAuthFromPrevious: false,
        rollbackTo: 0,
        rollbackWithoutRunTo: 0,
        startAgain: false,
        retry: false,
      },
      call,
    );
    for (const { secretId } of container.secrets) await api.removeSecret({ ref: secretId }, call);
    for (const { configId } of container.configs) await api.removeConfig({ ref: configId }, call);
  }
}
