import assert from "node:assert/strict";
import { blocksOf, blockWith } from "../../docs/blocks.ts";
import { assertHasExcerpt } from "../../docs/example.ts";
import { LAN, untilPrints } from "../../docs/setting.ts";
import { missingForHttps } from "../../lab/https.ts";
import type { Machine } from "../../lab/machine.ts";
import { buildServerPackage } from "../../lab/server-package.ts";
import { useSite } from "../../lab/site.ts";
import { DOMAIN, setUpTeam } from "../../lab/team.ts";
import { skipWhere } from "../../skip-where.ts";
import { until } from "../../system/until.ts";

const PAGE = "docs/tutorial.md";
/** How long the swarm may take to get over the loss or the return of a machine. */
const SETTLE_MS = 120_000;

/** Stops the engine, and moves the programs of four packages to /root/packages. The engine's images stay. */
const UNINSTALL = `set -e; systemctl disable --now docker.socket docker.service
  hide() { tar -cPf packages/$1 --remove-files $(shift; command -v "$@"); }
  mkdir packages; hide docker.io docker dockerd; hide conntrack conntrack; hide wireguard-tools wg; hide rsync rsync`;

/** The machines reach no mirror, so this stand-in for `apt install` puts those programs back. */
const APT = `#!/bin/sh -e
shift
while [ "\${1#-}" = "$1" ]; do tar -xPf /root/packages/$1; shift; done
`;

describe("docs/tutorial.md, from a laptop on three machines without Docker", function () {
  this.timeout(600_000);
  this.bail(true);
  before(function () {
    skipWhere(this, missingForHttps());
  });
  const site = useSite(LAN);
  const laptop = (): Machine => site().machine("laptop");
  const nodes = (): readonly Machine[] => site().machines.filter((one) => one !== laptop());
  const unused = new Set(blocksOf(PAGE).map(({ text }) => text));
  let acmeFlags = "";

  function take(words: string): { readonly lines: readonly string[]; readonly output: string } {
    const { text, output = "" } = blockWith(PAGE, words);
    unused.delete(text);
    return { lines: text.split("\n"), output };
  }

  /** Runs a line in the project's folder on the laptop; resolves to all that it prints. */
  async function type(line: string, status = 0): Promise<string> {
    const { code, out } = await laptop().try(`exec 2>&1; cd shop; ${line}`);
    assert.equal(code, status, `${line}\n${out}`);
    return out;
  }

  /** Runs the block with these words, and compares its output. `status` is that of its last line. */
  async function follow(words: string, status = 0): Promise<void> {
    const { lines, output } = take(words);
    assertHasExcerpt(await type(lines.join(" && "), status), output);
  }

  async function assertServedBy(machines: readonly Machine[]): Promise<void> {
    for (const { address } of machines) {
      const curl = `curl -fsS -m 5 --connect-to ::${address}: https://${DOMAIN}`;
      await untilPrints(laptop(), curl, /^Hello from the shop$/, SETTLE_MS);
    }
  }

  const sql = (statement: string, answer: RegExp): Promise<string> =>
    untilPrints(
      laptop(),
      `swarm service exec shop_db psql -h /tmp -U postgres -Atc "${statement}"`,
      answer,
    );

  async function uninstall(node: Machine): Promise<void> {
    await node.run(UNINSTALL);
    node.write("/usr/local/bin/apt", APT);
    await node.run("chmod +x /usr/local/bin/apt");
  }

  before(async () => {
    ({ acmeFlags } = await setUpTeam(site(), 3));
    await Promise.all(nodes().map(uninstall));
    await laptop().run("mkdir shop");
    await laptop().copy([buildServerPackage(site().dir, "deb")], "/root/shop");
  });

  it("has the commands that README.md shows", () => {
    const { text, output = "" } = blockWith("README.md", "swarm proxy enable");
    assert.deepEqual(text.split("\n"), take("proxy enable").lines);
    assertHasExcerpt(take("proxy enable").output, output);
  });

  it("installs Docker after asking, forms the swarm and makes it the current context", async () => {
    const { lines, output } = take("node add");
    const [install = "", add = ""] = lines;
    await type(`${install.replace("sudo ", "").replace(/skep_\S+/, "skep_*.deb")} && rm *.deb`);
    assert.match(await type(add, 1), /--yes/);
    for (const node of nodes()) await node.run("! command -v docker swarm");
    // `script` gives the command a terminal.
    assertHasExcerpt(await type(`echo y | script -qec '${add}' /dev/null`), output);
    assert.equal((await type("swarm node ls")).match(/Leader|Reachable/g)?.length, 3);
  });

  it("serves the project over HTTPS on every machine", async () => {
    laptop().write("/root/shop/Dockerfile", `${take("FROM ").lines.join("\n")}\n`);
    laptop().write("/root/shop/compose.yaml", `${take("services:").lines.join("\n")}\n`);
    const { lines, output } = take("proxy enable");
    const [enable = "", up = ""] = lines;
    assertHasExcerpt((await type(`${enable} ${acmeFlags}`)) + (await type(up)), output);
    await assertServedBy(nodes());
  });

  it("gets a dropped table back from a backup", async () => {
    await sql("create table orders as select 42 as n", /SELECT 1/);
    await follow("backup create");
    await sql("drop table orders", /DROP TABLE/);
    await follow("backup restore");
    await sql("select n from orders", /^42$/);
  });

  it("shows how things stand", async () => {
    await until("all is well", () => follow("swarm status").then(() => true), SETTLE_MS);
  });

  it("rolls back a broken release", async () => {
    await follow("up --build", 1);
    await assertServedBy(nodes());
  });

  it("serves the site while a machine is off, and is healthy when that is back", async () => {
    await follow("service ps");
    const running = "--filter desired-state=running --format '{{.Node}}'";
    const home = await type(`swarm service ps ${running} shop_db`);
    const lost = site().machine(home.includes("machine3") ? "machine2" : "machine3");
    await lost.powerOff();
    await untilPrints(laptop(), "swarm node ls", /Down +Active +Unreachable/, SETTLE_MS);
    const web = `swarm service ps ${running} shop_web | grep -cv ${lost.name}`;
    await untilPrints(laptop(), web, /^2$/, SETTLE_MS);
    await assertServedBy(nodes().filter((node) => node !== lost));
    await follow("curl");
    await sql("select n from orders", /^42$/);
    await lost.boot();
    await assertServedBy(nodes());
    await until("the doctor is content", () => follow("doctor").then(() => true), SETTLE_MS);
    assert.deepEqual([...unused], []);
  });
});
