import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { createServer, type Server } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { systemClock } from "../../../lib/clock.ts";
import { FindingLevel, type NetworkFinding } from "../../../proto/generated.ts";
import { readHostFacts } from "../../../worker/network/doctor/host-facts.ts";
import { hostFindings } from "../../../worker/network/doctor/host-findings.ts";
import { Tools } from "../../../worker/network/kernel/tools.ts";

/** The output of each command that succeeds. */
type Outputs = Readonly<Record<string, string | undefined>>;

const CHAINS = "nft list chains ip";
const LEGACY_TABLES = "cat /proc/net/ip_tables_names";
const USE =
  "cat /proc/sys/net/netfilter/nf_conntrack_count /proc/sys/net/netfilter/nf_conntrack_max";
const table = (name: string, chain: string): string =>
  `table ip ${name} {\n\tchain ${chain} {\n\t}\n}\n`;
const legacy = (rules: string | undefined): Outputs => ({
  [LEGACY_TABLES]: "filter\nnat\n",
  "iptables-legacy -w -t nat -S": rules,
  "iptables-legacy -w -t filter -S": rules,
});

describe("the doctor's findings about the host", () => {
  let dir: string;
  let engine: Server;
  let masquerades: boolean;

  beforeEach(async () => {
    dir = await mkdtemp(join(tmpdir(), "skep-host-"));
    masquerades = true;
    engine = createServer((_, response) => {
      const options = {
        "com.docker.network.bridge.name": "docker0",
        "com.docker.network.bridge.enable_ip_masquerade": `${masquerades}`,
      };
      response.setHeader("connection", "close").end(JSON.stringify({ Options: options }));
    });
    await once(engine.listen(join(dir, "docker.sock")), "listening");
  });

  afterEach(async () => {
    engine.close();
    await rm(dir, { recursive: true });
  });

  /** The findings on a host whose rules were flushed, unless `outputs` says otherwise. */
  async function findings(
    outputs: Outputs,
    dockerHost = `unix://${dir}/docker.sock`,
  ): Promise<readonly NetworkFinding[]> {
    const all: Outputs = { "ip link show dev docker0": "", [CHAINS]: "", ...outputs };
    const cases = Object.entries(all).flatMap(([command, out]) =>
      out === undefined ? [] : [`'${command}') printf %s '${out}' ;;`],
    );
    const script = `#!/bin/sh\ncase "\${0##*/} $*" in\n${cases.join("\n")}\n*) exit 1 ;;\nesac\n`;
    for (const name of ["ip", "nft", "cat", "iptables-legacy"])
      await writeFile(join(dir, name), script, { mode: 0o700 });
    const tools = new Tools(systemClock, ["env", `PATH=${dir}`]);
    try {
      const facts = await readHostFacts(tools, dockerHost, new AbortController().signal);
      return hostFindings(facts, "the host");
    } finally {
      tools.close();
    }
  }

  it("names the tables that have lost the engine's chains, and the command to fix them", async () => {
    for (const [outputs, tables] of [
      [{}, "tables nat and filter"],
      [legacy("-P FORWARD ACCEPT\n"), "tables nat and filter"],
      [{ [CHAINS]: table("filter", "DOCKER-USER") + table("nat", "DOCKER") }, "table filter"],
    ] as const) {
      const [found, ...others] = await findings(outputs);
      assert.deepEqual(
        [found?.level, found?.next, others],
        [FindingLevel.BROKEN, "systemctl restart docker", []],
      );
      assert.match(found?.evidence ?? "", new RegExp(`no chain DOCKER in the ${tables},`));
    }
  });

  for (const [what, outputs] of Object.entries<Outputs>({
    "uses iptables on nftables": { [CHAINS]: table("nat", "DOCKER") + table("filter", "DOCKER") },
    "uses nftables": { [CHAINS]: table("docker-bridges", "filter-FORWARD") },
    "uses iptables-legacy": legacy("-P FORWARD DROP\n-N DOCKER\n"),
    "may use an iptables-legacy that the host lacks": legacy(undefined),
    "is in another network namespace": { "ip link show dev docker0": undefined },
    "has rules that this user cannot read": { [CHAINS]: undefined },
  }))
    it(`reports nothing for an engine that ${what}`, async () => {
      assert.deepEqual(await findings(outputs), []);
    });

  it("reports nothing if the engine does not manage the firewall, or there is no engine", async () => {
    assert.deepEqual(await findings({}, ""), []);
    assert.deepEqual(await findings({}, `unix://${dir}/none.sock`), []);
    masquerades = false;
    assert.deepEqual(await findings({}), []);
  });

  it("warns about a conntrack table above 90 %, and reports a full one as broken", async () => {
    const at = async (count: number, max: number): Promise<readonly unknown[]> =>
      (await findings({ [USE]: `${count}\n${max}\n` }, "")).flatMap(({ level, next }) => [
        level,
        next,
      ]);
    const next = "sysctl -w net.netfilter.nf_conntrack_max=2000";
    assert.deepEqual(await at(900, 1_000), []);
    assert.deepEqual(await at(901, 1_000), [FindingLevel.WARNING, next]);
    assert.deepEqual(await at(998, 1_000), [FindingLevel.BROKEN, next]);
    assert.deepEqual(await at(5, 0), []);
  });
});
