import assert from "node:assert/strict";
import type { Machine } from "../../lab/machine.ts";
import { useSite } from "../../lab/site.ts";
import { useExamples } from "../example.ts";
import {
  addImage,
  addService,
  bootMachine,
  get,
  LAN,
  removeServices,
  TEST_LIMIT_MS,
  untilPrints,
} from "../setting.ts";
import { useTerminals } from "../terminal.ts";

/** Answers two queries as Prometheus does, and prints each. */
const PROMETHEUS = `const values = { error_ratio: "0.005", "sum(jobs_waiting)": "20" };
require("node:http").createServer((request, reply) => {
  const query = new URL(request.url, "http://prometheus").searchParams.get("query");
  console.log("asked for", query);
  const result = [{ metric: {}, value: [0, values[query]] }];
  reply.end(JSON.stringify({ status: "success", data: { resultType: "vector", result } }));
}).listen(9090, "127.0.0.1", () => console.log("listening"));
`;

describe("the examples of releases, scaling and stacks", function () {
  this.timeout(TEST_LIMIT_MS);
  const site = useSite(LAN);
  const example = useExamples();
  const terminal = useTerminals();
  let m: Machine;

  before(async () => {
    m = await bootMachine(site(), "machine1");
    m.write("/root/prometheus.js", PROMETHEUS);
    await m.run("echo 127.0.0.1 prometheus >>/etc/hosts");
    await Promise.all([
      m.run("swarm init"),
      ...["nginx", "web:1", "web:2"].map((name) => addImage(m, name)),
    ]);
  });
  afterEach(() => removeServices(m));

  it("services.md: steps and a gate", async () => {
    const prometheus = terminal(m, "node prometheus.js");
    await prometheus.shows(/listening/);
    await addService(m, "demo-web", 3, "--update-monitor 100ms web:1");
    const images =
      "swarm service ps --filter desired-state=running --format '{{.Image}}' demo-web | sort | xargs";
    const release = example("docs/services.md", "--update-steps");
    const update = terminal(m, release.next());
    const proceed = example("docs/services.md", "--continue").next();
    await untilPrints(
      m,
      "swarm service inspect --format '{{.UpdateStatus.Message}}' demo-web",
      /pause/,
    );
    assert.equal(await m.run(images), "web:1 web:1 web:2");
    // Ends the pause of five minutes, and follows the release to the wait.
    await m.run(proceed);
    await update.succeeds();
    await prometheus.shows(/asked for error_ratio/);
    assert.equal(await m.run(images), "web:1 web:2 web:2");
    await m.run(proceed);
    assert.equal(await m.run(images), "web:2 web:2 web:2");
    assert.equal(
      await m.run("swarm service inspect --format '{{.UpdateStatus.State}}' demo-web"),
      "completed",
    );
  });

  it("scheduling.md: by a metric", async () => {
    await terminal(m, "node prometheus.js").shows(/listening/);
    const flag = example("docs/scheduling.md", "metric=http").next();
    await m.run(`swarm service create --detach --name worker ${flag} nginx`);
    await untilPrints(
      m,
      "swarm service autoscale worker",
      /its metric is 20, and should be 10 for each task/,
    );
  });

  it("deploying.md: the life of a stack", async () => {
    m.write("/root/compose.yaml", example("docs/deploying.md", "8080:80").rest());
    const life = example("docs/deploying.md", "swarm stack logs");
    const apply = terminal(m, example("docs/deploying.md", "swarm apply").next());
    await apply.shows(/\+ service demo_web[^]*\[y\/N\]/);
    apply.type("y");
    await apply.succeeds();
    assert.equal(await m.run(get("127.0.0.1:8080")), "nginx");
    await m.run(life.next());
    assert.match(await m.run(life.next()), /demo_web .* 1\/1 /);
    const logs = terminal(m, life.next());
    await logs.shows(/demo_web\.1.*nginx starts/);
    await logs.interrupt();
    assert.match(await m.run(life.next()), /"Releases"[^]*nginx/);
    await m.run(life.next());
    assert.equal(await m.run("swarm service ls --quiet"), "");
  });

  it("services.md: a process in a Compose file", async () => {
    m.write("/root/compose.yaml", example("docs/services.md", "image: process").rest());
    await m.run("swarm stack deploy -c compose.yaml plain");
    await untilPrints(m, "swarm stack logs plain", /(?:server\.js listens[^]*){3}/);
  });
});
