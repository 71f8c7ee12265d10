import assert from "node:assert/strict";
import { join } from "node:path";
import { addCaddy, missingForHttps } from "../../../lab/https.ts";
import { useLab } from "../../../lab/lab.ts";
import { skipWhere } from "../../../skip-where.ts";
import { IMAGE } from "../../busybox-image.ts";

const ENTRANCES = `ports: ["8080:8000"], deploy: { labels: { skep.https: "shop.example.com:8000" } }`;
const LATE = "sleep 15; exec /usr/bin/node /srv/server.mjs";

/** The machines' own Node.js runs the application, which answers with the service's name. */
const service = (name: string, script: string, more = "") => `  ${name}:
    { image: "${IMAGE}", command: [busybox, sh, -c, "${script.replace("sleep", "busybox sleep")}"], environment: { V: ${name} }, ${more}${more && ","}
      volumes: ["/usr:/usr:ro", "/usr/lib:/lib:ro", "/usr/lib64:/lib64:ro", "./server.mjs:/srv/server.mjs:ro"] }
`;

describe("a site and a port that move to a service which needs 15 seconds to start", function () {
  this.timeout(400_000);
  this.bail(true);
  before(function () {
    skipWhere(this, missingForHttps());
  });
  const lab = useLab({ managers: 1, workers: 1 });
  const manager = () => lab.member("m1").host;
  const run = (script: string) => manager().run(`cd /root/shop; ${script}`);

  function up(...services: readonly string[]): Promise<string> {
    manager().write("/root/shop/compose.yaml", `services:\n${services.join("")}`);
    return run("swarm up --resolve-image never --remove-orphans --yes");
  }

  /** Asserts that clients on both nodes are answered by `from`, and then by `to`, while `act` runs. */
  async function moves(from: string, to: string, act: () => Promise<unknown>): Promise<void> {
    await run("rm -f stop");
    const addresses = lab.members.map(({ host }) => host.address).join(" ");
    const client = run(`node turns.mjs ${addresses}`);
    try {
      await act();
    } finally {
      await run("sleep 5; touch stop");
    }
    const printed = await client;
    const { site, port } = JSON.parse(printed) as Record<string, Record<string, number>>;
    console.log(`      ${printed}`);
    assert.deepEqual(Object.keys(port!), [from, to]);
    const { [from]: before = 0, [to]: after = 0, ...lost } = site!;
    // Each proxy reloads once, which may cost the request that arrives at that moment.
    assert.ok(Object.values(lost).reduce((a, b) => a + b, 0) <= lab.members.length, printed);
    assert.ok(before > 100 && after > 20, printed);
  }

  before(async () => {
    for (const { host } of lab.members) await addCaddy(host, lab.site.dir);
    manager().write("/root/shop/compose.yaml", "");
    const files = ["server.mjs", "turns.mjs"].map((name) => join(import.meta.dirname, name));
    await manager().copy(files, "/root/shop");
    await run("swarm proxy enable --own-ca --skip-dns-check && swarm proxy ca >root.crt");
    await up(service("web", LATE, ENTRANCES));
  });

  it("are served throughout a rename", () =>
    moves("web", "front", () => up(service("front", LATE, ENTRANCES))));

  it("are served throughout its rollback", () =>
    moves("front", "web", () => run("swarm stack rollback --yes shop")));

  it("are served throughout, if their service remains and the new one depends on it", () =>
    moves("web", "front", () =>
      up(service("web", LATE), service("front", LATE, `${ENTRANCES}, depends_on: [web]`)),
    ));

  it("stay where they are if the new service fails, and swarm up says so", async () => {
    const broken = service("broken", "exit 1", `${ENTRANCES}, restart: "no"`);
    await assert.rejects(
      up(service("web", LATE), broken),
      /https:\/\/shop.example.com is served by the old tasks of shop_front until shop_broken is ready/,
    );
    assert.match(await run(`curl -sS http://${manager().address}:8080/`), /^front /);
    await run("swarm stack rm shop");
    await run("timeout 60 sh -c 'while docker ps | grep -q shop_; do sleep 1; done'");
  });
});
