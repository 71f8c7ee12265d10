/** `swarm up` meets a fault at each of its steps: before and after each call to the leader, and while the leader writes. */
import assert from "node:assert/strict";
import { SeededRandom } from "../../lib/random.ts";
import { fateOf } from "./machines.ts";
import { SimCluster } from "./sim/cluster.ts";
import { swarmCommand } from "./sim/swarm-command.ts";

const FILE = "/nowhere/shop/compose.yaml";
const UP = ["up", "--no-wait", "--prune", "--resolve-image=never", "-f", FILE];

/** Each release changes a service, replaces another, and has a network, a secret and a config of its own. */
const filesOf = (release: number): Record<string, string> => ({
  "/nowhere/shop/key": `key ${release}`,
  [FILE]: `services:
  web: { image: "app:${release}", networks: [net${release}], secrets: [key], configs: [settings] }
  worker${release}: { image: "worker${release}:1" }
networks: { net${release}: }
secrets: { key: { file: key } }
configs: { settings: { content: "release ${release}" } }
`,
});

type Fault = (cluster: SimCluster, client: AbortController) => Promise<void>;

const FAULTS: Readonly<Record<string, Fault>> = {
  "its client is killed": async (_, client) => client.abort(),
  "the leader steps down": (cluster) => cluster.changeLeader(false),
  "the leader is killed": (cluster) => cluster.changeLeader(true),
};

function stateOf({ view }: SimCluster): string {
  const objects = (["network", "secret", "config"] as const).flatMap((kind) =>
    [...view[kind].all()].map(({ spec }) => `${kind} ${spec?.annotations?.name}`),
  );
  const services = [...view.service.all()].map(({ spec }) => {
    const image = spec?.task?.runtime === "container" && spec.task.container.image;
    return `service ${spec?.annotations?.name} ${image}`;
  });
  const records = [...view.stack.all()].map(({ releases }) => `${releases.length} releases`);
  return [...objects, ...services, ...records].toSorted().join(", ");
}

interface Trial {
  readonly hasStruck: boolean;
  readonly isDone: boolean;
  readonly before: string;
  readonly after: string;
  /** After the user has run the command again. */
  readonly repeated: string;
}

/** Deploys the releases up to `release`, the last with a fault at the step `at`. */
async function trial(release: number, at: number, fault?: Fault): Promise<Trial> {
  let onPropose = (): void => {};
  const cluster: SimCluster = new SimCluster(
    { seed: at + 2, policy: "wait" },
    {
      onChange: () => {},
      onRequest: () => {},
      onPropose: () => onPropose(),
      fateOf: (task) => fateOf(task, new SeededRandom(task.id), false),
    },
  );
  const up = (number: number, signal = new AbortController().signal) =>
    cluster.command((client) => swarmCommand(cluster, client, UP, { files: filesOf(number) }), {
      signal,
    });
  const mustDeploy = async (number: number): Promise<string> => {
    const { isDone, text } = await up(number);
    assert.ok(isDone, text);
    await cluster.sleep(20_000);
    return stateOf(cluster);
  };
  let result: Trial | undefined;
  await cluster.drive(async () => {
    const before = release > 1 ? await mustDeploy(release - 1) : stateOf(cluster);
    const client = new AbortController();
    let steps = 0;
    let struck: Promise<void> | undefined;
    const step = (): void => {
      if (steps++ === at) struck = fault?.(cluster, client);
    };
    // The caller is the leader itself, which cannot be ended in the middle of a function.
    onPropose = () => void cluster.sleep(0).then(step);
    const { control } = cluster.client().manager;
    for (const [name, call] of Object.entries(control))
      Reflect.set(control, name, (...args: unknown[]) => {
        step();
        const reply: unknown = call(...args);
        return reply instanceof Promise ? reply.finally(step) : reply;
      });
    const { isDone } = await up(release, client.signal);
    steps = Infinity;
    await struck;
    await cluster.sleep(20_000);
    const after = stateOf(cluster);
    const repeated = await mustDeploy(release);
    result = { hasStruck: struck !== undefined, isDone, before, after, repeated };
  });
  return result!;
}

for (const [kind, release] of Object.entries({ first: 1, later: 2 }))
  describe(`a ${kind} swarm up`, function () {
    this.timeout(120_000);

    for (const [about, fault] of Object.entries(FAULTS))
      it(`leaves the old state or the requested one, whenever ${about}`, async () => {
        const { before: old, after: requested } = await trial(release, -1);
        assert.match(requested, /config shop_settings.*network shop_net.*secret shop_key/);
        const seen = new Set<string>();
        for (let at = 0; ; at++) {
          const { hasStruck, isDone, after, repeated } = await trial(release, at, fault);
          if (!hasStruck) break;
          if (isDone) assert.equal(after, requested, `step ${at}`);
          assert.equal(repeated, requested, `step ${at}`);
          seen.add(after);
        }
        assert.deepEqual(seen, new Set([old, requested]));
      });
  });
