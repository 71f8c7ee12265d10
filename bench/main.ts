import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { cancelled } from "../lib/abort.ts";
import { systemClock } from "../lib/clock.ts";
import { watchBlocks } from "../test/blocks.ts";
import { runAgainst } from "./against.ts";
import { allocatorSuite } from "./allocator.ts";
import { autoscaleSuite } from "./autoscale.ts";
import { failoverSuite } from "./failover.ts";
import { hasSwarmdFlags, runWithSwarmdFlags } from "./node-flags.ts";
import { clusterSuite } from "./cluster/suite.ts";
import { containersSuite } from "./containers/suite.ts";
import { dataSuite } from "./data.ts";
import { footprintSuite } from "./footprint.ts";
import { httpsSuite } from "./https.ts";
import { parseCommandLine } from "./options.ts";
import { healthSuite } from "./health.ts";
import { manyFilesSuite } from "./many-files.ts";
import { metricsSuite } from "./metrics.ts";
import { networksSuite } from "./networks/suite.ts";
import { tunnelSuite } from "./networks/tunnel.ts";
import { nomadSuite } from "./nomad/suite.ts";
import { orchestratorSuite } from "./orchestrator/suite.ts";
import { pageSuite } from "./page.ts";
import { parsersSuite } from "./parsers/suite.ts";
import { probesSuite } from "./probes.ts";
import { processesSuite } from "./processes/suite.ts";
import { raftSuite } from "./raft/suite.ts";
import { movingSuite } from "./moving.ts";
import { releaseSuite } from "./release.ts";
import { setsSuite } from "./sets.ts";
import { stacksSuite } from "./stacks.ts";
import { deploymentsSuite } from "./deployments.ts";
import { startupSuite } from "./startup.ts";
import { storeSuite } from "./store/suite.ts";
import { resultOf, toTable, type Report, failedCases } from "./report.ts";
import { schedulerSuite } from "./scheduler.ts";
import { sweepSuite } from "./sweep/suite.ts";
import { tracesSuite } from "./traces.ts";
import { writesSuite } from "./writes/suite.ts";
import type { Suite } from "./suite.ts";

const SUITES: ReadonlyMap<string, Suite> = new Map([
  ["raft", raftSuite],
  ["store", storeSuite],
  ["orchestrator", orchestratorSuite],
  ["scheduler", schedulerSuite],
  ["allocator", allocatorSuite],
  ["autoscale", autoscaleSuite],
  ["metrics", metricsSuite],
  ["health", healthSuite],
  ["writes", writesSuite],
  ["sweep", sweepSuite],
  ["cluster", clusterSuite],
  ["failover", failoverSuite],
  ["processes", processesSuite],
  ["probes", probesSuite],
  ["containers", containersSuite],
  ["nomad", nomadSuite],
  ["data", dataSuite],
  ["sets", setsSuite],
  ["many-files", manyFilesSuite],
  ["networks", networksSuite],
  ["tunnel", tunnelSuite],
  ["https", httpsSuite],
  ["stacks", stacksSuite],
  ["deployments", deploymentsSuite],
  ["parsers", parsersSuite],
  ["startup", startupSuite],
  ["footprint", footprintSuite],
  ["traces", tracesSuite],
  ["page", pageSuite],
  ["moving", movingSuite],
  ["release", releaseSuite],
]);

function withLongestBlock(suite: Suite): Suite {
  return async (options, modules) => {
    const longest = watchBlocks(modules.directory);
    const results = await suite(options, modules);
    const { of, ms } = longest();
    const shape = { unit: "CPU ms", better: "lower" } as const;
    return [...results, resultOf({ case: `longest-block/${of}`, ...shape, ours: [ms] })];
  };
}

async function main(): Promise<void> {
  const options = parseCommandLine(process.argv.slice(2), [...SUITES.keys()]);
  const suite = SUITES.get(options.name) as Suite;
  const directory = await mkdtemp(join(tmpdir(), "skep-bench-"));
  const ended = new AbortController();
  for (const signal of ["SIGINT", "SIGTERM"] as const)
    process.once(signal, () => ended.abort(cancelled(`stopped by ${signal}`)));
  const began = systemClock.monotonic();
  const say = (text: string): void => {
    const seconds = ((systemClock.monotonic() - began) / 1000).toFixed(1).padStart(6);
    process.stderr.write(`${seconds} s  ${text}\n`);
  };
  try {
    const modules = { clock: systemClock, directory, say, signal: ended.signal };
    const run = options.against.length === 0 ? withLongestBlock(suite) : runAgainst;
    const results = await run(options, modules);
    for (const one of failedCases(results)) {
      say(`${one.case}: ${one.ours} ${one.unit}`);
      process.exitCode = 1;
    }
    const report: Report = { name: options.name, results };
    process.stdout.write(`${options.json ? JSON.stringify(report) : toTable(results)}\n`);
  } finally {
    ended.abort();
    await rm(directory, { recursive: true });
  }
}

if (hasSwarmdFlags()) await main();
else process.exitCode = await runWithSwarmdFlags();
