import assert from "node:assert/strict";
import { mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import path from "node:path";
import { parse } from "yaml";
import type { Swarmd } from "../../../node/swarmd.ts";
import { call } from "../../../tools/demo/api.ts";
import { openLocalSwarmd } from "../../fakes/local-swarmd.ts";
import { OWN_ADDRESS } from "../../fakes/loopback.ts";
import { boardQueries } from "./board-queries.ts";
import { reservePort } from "../../fakes/reserve-port.ts";

const ROOT = path.join(import.meta.dirname, "..", "..", "..");
/** Opening a manager from its sources takes long on a busy machine. */
const INIT_MS = 60_000;
const read = (file: string): Promise<string> => readFile(path.join(ROOT, file), "utf8");

/** Names of metrics in a PromQL expression, without the suffixes of a histogram's series. */
function metricsIn(query: string): readonly string[] {
  const names = query.match(/\b(?:swarm|process|nodejs)_\w+/g) ?? [];
  return names.map((name) => name.replace(/_(?:bucket|sum|count)$/, ""));
}

interface AlertRules {
  readonly groups: readonly {
    readonly rules: readonly {
      readonly alert: string;
      readonly expr: string;
      readonly annotations: { readonly runbook?: string };
    }[];
  }[];
}

describe("the files for Prometheus and Grafana", () => {
  let dir: string;
  let swarmd: Swarmd;
  let served: ReadonlySet<string>;

  before(async () => {
    dir = await mkdtemp(path.join(tmpdir(), "skep-metrics-"));
    const metricsAddr = `${OWN_ADDRESS}:${await reservePort()}`;
    swarmd = await openLocalSwarmd(dir, {
      metricsAddr,
      backups: {
        dir: path.join(dir, "backups"),
        everyMs: 3_600_000,
        keep: 1,
        passphraseFile: undefined,
      },
    });
    const init = { ListenAddr: `${OWN_ADDRESS}:0`, AdvertiseAddr: OWN_ADDRESS };
    await call(path.join(dir, "swarm.sock"), "POST", "/swarm/init", init, INIT_MS);
    const text = await (await fetch(`http://${metricsAddr}/metrics`)).text();
    served = new Set([...text.matchAll(/^# TYPE (\S+)/gm)].map(([, name = ""]) => name));
  });
  after(async () => {
    await swarmd?.stop();
    await rm(dir, { recursive: true });
  });

  const missing = (names: readonly string[]): readonly string[] =>
    names.filter((name) => !served.has(name));

  it("query only metrics that swarmd serves", async () => {
    const queries = boardQueries(await read("contrib/monitoring/grafana-board.json"));
    assert.ok(queries.length > 20, "the board was read");
    assert.deepEqual(missing(queries.flatMap(metricsIn)), []);
    const { groups } = parse(await read("contrib/monitoring/alerts.yml")) as AlertRules;
    const rules = groups.flatMap((group) => group.rules);
    assert.ok(rules.length > 10, "the rules were read");
    assert.deepEqual(missing(rules.flatMap(({ expr }) => metricsIn(expr))), []);
  });

  it("name the next command for each alert", async () => {
    const { groups } = parse(await read("contrib/monitoring/alerts.yml")) as AlertRules;
    const bare = groups
      .flatMap((group) => group.rules)
      .filter(
        ({ annotations }) => !/^On (?:a manager|the node): \w+ /.test(annotations.runbook ?? ""),
      )
      .map(({ alert }) => alert);
    assert.deepEqual(bare, []);
  });

  it("have documentation that lists exactly the swarm's metrics", async () => {
    const page = await read("docs/monitoring.md");
    const rows = page.split("\n").filter((line) => line.startsWith("| `swarm_"));
    const listed = rows.flatMap((row) => row.split("|")[1]?.match(/swarm_\w+/g) ?? []);
    const own = [...served].filter((name) => name.startsWith("swarm_"));
    assert.deepEqual(listed.toSorted(), own.toSorted());
  });
});
