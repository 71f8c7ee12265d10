import assert from "node:assert/strict";
import { addRsync } from "../../lab/data-lab.ts";
import { useSite } from "../../lab/site.ts";
import { until } from "../../system/until.ts";
import { blocksOf } from "../blocks.ts";
import { assertHasExcerpt, useExamples } from "../example.ts";
import {
  addImage,
  addMachine,
  addService,
  CHECKOUT,
  LAN,
  removeServices,
  untilRunning,
  TEST_LIMIT_MS,
  untilPrints,
} from "../setting.ts";

const PAGES = [
  "cluster.md#check-the-swarm",
  "install.md#prepare-for-production",
  "data.md#top,choose-between-copies-of-a-volume,delete-data",
  "data.md#move-a-replica-with-its-data",
  "services.md#top,update-and-roll-back",
  "services.md#run-jobs",
  "services.md#use-secrets-and-configs",
  "ci.md#run-images-without-a-registry",
  "services.md#check-health",
  "scheduling.md#keep-a-service-available",
  "services.md#run-programs-without-containers",
  "networks.md",
  "scheduling.md#top,choose-the-nodes",
  "access.md#set-quotas",
  "dashboard.md#let-colleagues-log-in",
  "api.md#top",
];
/** Other tests run all but the first example of these. */
const FIRST_ONLY = new Set(["services.md#run-programs-without-containers", "networks.md"]);
/** These come first, and need the service `web` of the set-up. */
const WITH_WEB = new Set(["cluster.md#check-the-swarm", "install.md#prepare-for-production"]);
/** Commands that show state, and are repeated until it has settled. */
const READS = / (?:ls|ps|why|logs|--dry-run)\b/;

describe("the topics of the manual, on three machines", function () {
  this.timeout(TEST_LIMIT_MS);
  const site = useSite(LAN);
  const example = useExamples();
  const first = () => site().machine("machine1");

  before(async () => {
    for (const n of [1, 2, 3]) await addMachine(site(), `machine${n}`);
    await Promise.all(
      site().machines.map(async (machine) => {
        await machine.boot();
        await addRsync(machine);
        await machine.run("swarm install");
        for (const image of ["nginx:1.26", "nginx:1.27", "busybox"]) await addImage(machine, image);
      }),
    );
    await first().run("swarm init --advertise-addr 10.0.0.1");
    const token = await first().run("swarm join-token --quiet manager");
    for (const other of site().machines.slice(1))
      await other.run(`swarm join --token ${token} 10.0.0.1:2377`);
    await untilPrints(first(), "swarm node ls", /(?:Ready +Active +(?:Leader|Reachable)[^]*){3}/);
    await first().run("swarm service create --name web --replicas 3 --publish 8080:80 nginx:1.27");
  });

  /** Runs a line on the machine that its prompt names; resolves to all that it prints. */
  async function type(line: string): Promise<string> {
    const [, prompt = "", command = ""] = /^(\w+)# (.+)$/.exec(line) ?? assert.fail(line);
    const printed = await site().machine(prompt).run(`exec 2>&1; ${command}`);
    return `${printed}\n`;
  }

  for (const page of PAGES)
    it(`${page}: the commands succeed, and print what the page shows`, async () => {
      if (!WITH_WEB.has(page)) await removeServices(first());
      const blocks = blocksOf(`docs/${page}`).slice(0, FIRST_ONLY.has(page) ? 1 : undefined);
      assert.notEqual(blocks.length, 0);
      for (const { text, output = "" } of blocks) {
        const lines = text.split("\n");
        const last = lines.pop() ?? "";
        let printed = "";
        for (const line of lines) printed += await type(line);
        const finish = async (): Promise<true> => {
          assertHasExcerpt(printed + (await type(last)), output);
          return true;
        };
        await (READS.test(last) ? until(last, finish) : finish());
      }
    });

  it("api.md: a program scales a service", async () => {
    const program = example("docs/api.md", "Client.open");
    first().write("/root/scale.mjs", program.rest());
    await first().run(`mkdir node_modules && ln -s ${CHECKOUT} node_modules/skep`);
    await addService(first(), "web", 1, "nginx:1.26");
    assertHasExcerpt(await first().run("node scale.mjs"), program.output);
    await untilRunning(first(), "web", 5);
  });

  it("monitoring.md: a manager serves metrics", async () => {
    const metrics = example("docs/monitoring.md", "swarm update --metrics-allow");
    await first().run(metrics.next());
    assertHasExcerpt(await untilPrints(first(), metrics.next(), /"ready"} 3/), metrics.output);
  });
});
