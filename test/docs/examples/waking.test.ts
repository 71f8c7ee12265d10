import assert from "node:assert/strict";
import type { Machine } from "../../lab/machine.ts";
import { useSite } from "../../lab/site.ts";
import { useExamples } from "../example.ts";
import { addImage, addMachine, get, LAN, TEST_LIMIT_MS, untilPrints } from "../setting.ts";

/** A node in its own swarm, and the tasks that it can run. */
interface Node {
  readonly plane: string;
  /** Starts the node. */
  readonly init: string;
  readonly user: string;
  readonly runtimes: readonly (keyof typeof PROGRAMS)[];
}

/** Programs that listen only after four seconds, which is longer than a node waits for any other process. */
const PROGRAMS = {
  container: "wiki",
  process: "--runtime process --env ANSWER=wiki --env DELAY_MS=4000 -- node /srv/server.js",
  "process that ignores PORT":
    "--runtime process --env ANSWER=wiki --env DELAY_MS=4000 -- env -u PORT OWN_PORT=80 node /srv/server.js",
} as const;

const NODES: readonly Node[] = [
  { plane: "kernel", user: "root", init: "swarm init", runtimes: ["container", "process"] },
  {
    plane: "proxy",
    user: "root",
    // At a loopback address, Docker's proxy accepts connections for a container that does not listen yet.
    init: "systemd-run swarmd --data-plane proxy && until swarm version; do sleep 0.1; done && swarm init --advertise-addr 127.0.0.1",
    runtimes: ["container", "process", "process that ignores PORT"],
  },
  { plane: "rootless", user: "ada", init: "swarm init", runtimes: ["process"] },
];

describe("the example of scaling to zero", function () {
  this.timeout(TEST_LIMIT_MS);
  const site = useSite(LAN);
  const example = useExamples();
  const machines = new Map<string, Machine>();

  /** The command line that runs `command` as the node's user. */
  const on = ({ user }: Node, command: string): string =>
    `runuser --login ${user} <<'END'\n${command}\nEND`;

  before(async () => {
    for (const { plane } of NODES) machines.set(plane, await addMachine(site(), plane));
    await Promise.all(
      NODES.map(async (node) => {
        const machine = machines.get(node.plane) as Machine;
        await machine.copy(["/usr/bin/passt", "/usr/bin/pasta"], "/usr/bin");
        await machine.boot();
        await machine.run("useradd --create-home --shell /bin/bash ada");
        await Promise.all([
          addImage(machine, "wiki", { delay: 4 }),
          machine.run(on(node, node.init)),
        ]);
      }),
    );
  });

  it("scheduling.md: holds clients until the task listens, on every data plane and runtime", async () => {
    const create = example("docs/scheduling.md", "min=0").next();
    const wake = async (
      node: Node,
      runtime: keyof typeof PROGRAMS,
      port: number,
    ): Promise<string> => {
      const machine = machines.get(node.plane) as Machine;
      const name = `wiki${port}`;
      const command = create
        .replace("--name wiki", `--detach --name ${name}`)
        .replace("8080", String(port))
        .replace("cpu=70%", "cpu=70%,cool-down=1s")
        .replace(/wiki$/, PROGRAMS[runtime]);
      await machine.run(on(node, command));
      await untilPrints(machine, on(node, "swarm service ls"), new RegExp(`${name} .* 0/0 `));
      await machine.run(
        on(node, `swarm service update --detach --autoscale min=0,max=3,cpu=70% ${name}`),
      );
      const request = async (): Promise<string> => {
        const { out, err } = await machine.try(get(`127.0.0.1:${port}`));
        return (out + err).trim();
      };
      const first = request();
      // The second client comes when the program has started and does not listen yet.
      const states = `swarm service ps --filter desired-state=running --format '{{.CurrentState}}' ${name}`;
      await untilPrints(machine, on(node, states), /^(?:Starting|Running)/);
      const answers = await Promise.all([first, request()]);
      return `${node.plane}, ${runtime}: ${answers.join(" ")}`;
    };
    const cases = NODES.flatMap((node) =>
      node.runtimes.map((runtime, i) => ({ node, runtime, port: 8080 + i })),
    );
    assert.deepEqual(
      await Promise.all(cases.map(({ node, runtime, port }) => wake(node, runtime, port))),
      cases.map(({ node, runtime }) => `${node.plane}, ${runtime}: wiki wiki`),
    );
  });

  it("worker/network/README.md: inspecting the namespace of a rootless node", async () => {
    const look = example("worker/network/README.md", "nsenter").next();
    const node = NODES.find(({ plane }) => plane === "rootless") as Node;
    assert.match(await (machines.get(node.plane) as Machine).run(on(node, look)), /^uplink@/m);
  });
});
