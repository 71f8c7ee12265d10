import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { anchorOf } from "./docs/blocks.ts";
import { SECURITY_TESTS } from "./docs/security-claims.ts";
import { importsIn, loadsIn } from "./imports.ts";

const ROOT = path.join(import.meta.dirname, "..");

/** Allowed imports between the manager's parts, which otherwise communicate through the store: a whole part, or one file. */
const MANAGER_PARTS: Readonly<Record<string, readonly string[]>> = {
  allocator: ["store"],
  autoscale: ["store", "metric"],
  "state-backup": ["store"],
  changes: ["store"],
  conversions: ["store", "control/stacks/record.ts"],
  // The scheduler only for forecasts: another test keeps its loop out.
  control: [
    "store",
    "scheduler",
    "sites/site-lookup.ts",
    "sites/own-certificate.ts",
    "sites/serving.ts",
    "sites/checks/check-record.ts",
    "sites/passwords.ts",
    "sites/renewal.ts",
    "sites/authority.ts",
  ],
  "node-work": ["store"],
  images: ["store", "node-work"],
  // The scheduler's filters say where data can go. A move sends the replica's images ahead.
  volumes: ["store", "scheduler", "node-work", "images/images.ts"],
  backups: ["store", "scheduler", "node-work", "volumes", "images/images.ts"],
  "one-off": ["store", "node-work", "volumes"],
  health: [],
  // The record of a stack stays as long as the stack has backups. A stored request makes the writes that control has checked.
  stacks: ["store", "volumes", "backups/catalog.ts", "control/stacks/intents.ts"],
  dispatcher: ["store"],
  gates: ["store", "metric", "task-access/run-command.ts"],
  logs: ["store", "sites/site-lookup.ts"],
  metric: [],
  orchestrator: ["store"],
  "task-access": ["store"],
  scheduler: ["store"],
  sites: ["store", "task-access/run-command.ts"],
  store: [],
  // Measurements come from the dispatcher, and are summed as the autoscaler does.
  usage: ["store", "dispatcher", "autoscale"],
  "cluster-volumes": ["store"],
};

/** Pure modules and folders: no I/O, clock, randomness or log, nor in anything that they load. */
const CORES = [
  "raft/core",
  "model",
  "manager/autoscale/load.ts",
  "manager/autoscale/plan.ts",
  "manager/volumes/records/task-use.ts",
  "manager/volumes/records/node-report.ts",
  "manager/volumes/records/operation-records.ts",
  "manager/volumes/records/listing.ts",
  "manager/orchestrator/plan",
  "manager/scheduler/placer.ts",
  "manager/scheduler/filters",
  "manager/scheduler/strategies",
  "client/logs",
  "client/views",
  "manager/health/diagnose.ts",
  "manager/health/notices",
  "client/migrate/core",
  "cli/spec",
  "cli/top/core",
  "compose",
  "dashboard/core",
  "lib/template",
  "worker/network/names/core",
];

/** The functions that turn the message of another program, or of an older release, into data. */
const MESSAGE_READERS = [
  "ca/join.ts isNotYetValid",
  "cli/stack/data-directories.ts isDenied",
  "client/hosts/package.ts dpkgLockHolder",
  "client/transport/errors.ts detailsInText",
  "contract/baseline.ts isUnsupportedStatus",
  "contract/registry-login.ts loginAdvice",
  "lib/errno.ts isCausedBy",
  "programs/restic.ts Restic",
  "proto/rpc-error.ts bindErrno",
  "worker/data/trees/scan.ts hasOnlyVanished",
  "worker/runtime/docker/container-setup.ts isProgramFault",
  "worker/runtime/docker/engine-client.ts isShortage",
  "worker/runtime/docker/engine-probe.ts probeEngine",
];

/** The files of `proto/` that know single messages: codecs, transports, and the digests that messages carry. */
const MESSAGE_USERS = [
  "proto/assignment-digest.ts",
  "proto/codec.ts",
  "proto/compiled.ts",
  "proto/csi-plugin.ts",
  "proto/method.ts",
  "proto/node-stream/calls.ts",
  "proto/node-stream/carried-call.ts",
  "proto/node-stream/client.ts",
  "proto/node-stream/outbox.ts",
  "proto/node-stream/server.ts",
  "proto/storable.ts",
  "proto/volumes-digest.ts",
];

const GENERATED = ["proto/generated.ts", "proto/descriptor.ts"];

const tracked = execFileSync("git", ["ls-files", "-co", "--exclude-standard"], { cwd: ROOT })
  .toString()
  .split("\n")
  .filter((file) => file !== "" && fs.existsSync(path.join(ROOT, file)));
const sources = tracked.filter((file) => /\.tsx?$/.test(file) && !GENERATED.includes(file));
const read = (file: string): string => fs.readFileSync(path.join(ROOT, file), "utf8");

const importsOf = (file: string): readonly string[] => importsIn(file, read(file));
const loadedBy = (file: string): readonly string[] => loadsIn(file, read(file));

/** What each layer may import apart from itself, from the table in docs/architecture.md. */
const LAYERS: ReadonlyMap<string, readonly string[]> = new Map(
  [
    ...read("docs/architecture.md").matchAll(/^\| ((?:`[\w/]+\/`(?:, )?)+) \| .* \|(.*)\|$/gm),
  ].flatMap(([, folders = "", allowed = ""]) =>
    [...folders.matchAll(/`([\w/]+)\/`/g)].map(
      ([, folder = ""]) => [folder, allowed.match(/[\w/]+/g) ?? []] as const,
    ),
  ),
);

function layerOf(file: string): string {
  const parts = file.split("/");
  const folders = parts.map((_, at) => parts.slice(0, at + 1).join("/"));
  return folders.findLast((folder) => LAYERS.has(folder)) ?? parts[0] ?? "";
}

const foldersIn = (parent: string): readonly string[] =>
  [
    ...new Set(
      tracked.flatMap((file) => new RegExp(`^${parent}(\\w[^/]*)/`).exec(file)?.[1] ?? []),
    ),
  ].toSorted();

const isLocal = (name: string): boolean => /\.tsx?$/.test(name);
const partOf = (file: string): string => file.split("/")[1] ?? "";
const isCore = (file: string): boolean =>
  CORES.some((core) => file === core || file.startsWith(`${core}/`));

describe("the source tree", () => {
  it("has a layer for every folder, and lists the folder in the README", () => {
    const folders = foldersIn("");
    assert.deepEqual(
      [...LAYERS.keys()].filter((layer) => !layer.includes("/")).toSorted(),
      folders,
    );
    const map = /^## Source tree$[^#]*/m.exec(read("README.md"))?.[0] ?? "";
    assert.deepEqual(
      folders.filter((folder) => !map.includes(`\`${folder}/\``)),
      [],
    );
  });

  it("has a rule for every part of the manager", () => {
    assert.deepEqual(Object.keys(MANAGER_PARTS).toSorted(), foldersIn("manager/"));
  });

  it("imports downwards only", () => {
    const order = [...LAYERS.keys()];
    const wrong = sources.flatMap((file) => {
      const layer = layerOf(file);
      const allowed = LAYERS.get(layer) ?? [];
      if (allowed.includes("anything")) return [];
      return importsOf(file)
        .filter(isLocal)
        .map(layerOf)
        .filter((target) => target !== layer)
        .filter(
          (target) => !allowed.includes(target) || order.indexOf(target) < order.indexOf(layer),
        )
        .map((target) => `${file} imports ${target}`);
    });
    assert.deepEqual(wrong, []);
  });

  it("keeps the manager's parts apart: they communicate through the store", () => {
    const wrong = sources.flatMap((file) => {
      const allowed = MANAGER_PARTS[partOf(file)];
      if (!file.startsWith("manager/") || !allowed) return [];
      return importsOf(file)
        .filter((target) => target.startsWith("manager/"))
        .filter((target) => ![partOf(file), ...allowed].includes(partOf(target)))
        .filter((target) => !allowed.includes(path.relative("manager", target)))
        .map((target) => `${file} imports ${target}`);
    });
    assert.deepEqual(wrong, []);
  });

  it("lets only the manager start the scheduler's loop", () => {
    const shell = "manager/scheduler/scheduler.ts";
    const users = sources.filter((file) => importsOf(file).includes(shell));
    const wrong = users.filter((file) => !/^(?:manager\/leader\.ts|test\/|bench\/)/.test(file));
    assert.deepEqual(wrong, []);
  });

  it("keeps the cores pure", () => {
    const shells =
      /^(?:node:(?!util$|path\/)|@grpc\/|level$|pino$|dockerode$|lib\/(?:log|clock|random)\.ts$)/;
    const wrong: string[] = [];
    const reached = new Set(sources.filter(isCore));
    // The loop also visits the files that it adds.
    for (const file of reached) {
      const loaded = loadedBy(file);
      // A core may be given a seeded Random, but no Clock.
      const types = isCore(file) ? importsOf(file).filter((name) => name !== "lib/random.ts") : [];
      for (const target of new Set([...loaded, ...types]))
        if (shells.test(target)) wrong.push(`${file} imports ${target}`);
      for (const target of loaded) if (sources.includes(target)) reached.add(target);
    }
    assert.deepEqual(wrong, []);
  });

  it("starts no programs from contract/ and proto/", () => {
    const wrong: string[] = [];
    const reached = new Set(sources.filter((file) => /^(?:contract|proto)\//.test(file)));
    // The loop also visits the files that it adds.
    for (const file of reached)
      for (const target of loadedBy(file)) {
        if (target === "node:child_process") wrong.push(`${file} imports ${target}`);
        if (sources.includes(target)) reached.add(target);
      }
    assert.deepEqual(wrong, []);
  });

  it("keeps rules on messages out of proto/: they belong in model/", () => {
    const users = sources.filter(
      (file) => file.startsWith("proto/") && importsOf(file).includes("proto/generated.ts"),
    );
    assert.deepEqual(users.toSorted(), MESSAGE_USERS);
  });

  it("has no import cycle, including type imports", () => {
    const seen = new Set(GENERATED);
    const wrong: string[] = [];
    const visit = (file: string, above: readonly string[]): void => {
      if (above.includes(file)) wrong.push([...above.slice(above.indexOf(file)), file].join(" → "));
      if (seen.has(file)) return;
      seen.add(file);
      for (const target of importsOf(file)) if (isLocal(target)) visit(target, [...above, file]);
    };
    for (const file of sources) if (!/^(?:test|bench)\//.test(file)) visit(file, []);
    assert.deepEqual(wrong, []);
  });

  it("has no file that nobody imports or starts", () => {
    const entries = [
      /\/main\.tsx?$/,
      /^test\//,
      /^bench\//,
      /\/index\.ts$/,
      /^proto\/build\.ts$/,
      /^tools\/(?!demo\/)/,
      /^docs\/examples\//,
      /-thread\.ts$/,
      // The build injects it.
      /^lib\/map-uncaught\.ts$/,
      /\/(?:launch|fabric|socket|planner|data)-entry\.ts$/,
      /^tools\/demo\/(?:counter|replica)\.ts$/,
      // In-memory versions of what is on disk, for simulations.
      /\/memory-[\w-]+\.ts$/,
    ];
    const used = new Set(sources.flatMap((file) => importsOf(file)));
    const orphans = sources.filter(
      (file) => !used.has(file) && !entries.some((entry) => entry.test(file)),
    );
    assert.deepEqual(orphans, []);
  });

  it("has no vague names", () => {
    const vague = tracked.filter((file) =>
      /(?:^|\/)(?:utils?|helpers?|misc|common)(?:\.ts|\/)/.test(file),
    );
    const allowed = ["api/translate/common.ts"];
    assert.deepEqual(
      vague.filter((file) => !allowed.includes(file)),
      [],
    );
    const classes = sources.filter((file) =>
      /class \w+(?:Helper|Util|Utils|Impl)\b/.test(read(file)),
    );
    assert.deepEqual(classes, []);
  });

  it("matches error messages only where they come from another program", () => {
    const message = String.raw`(?:\b[mM]essage|messageOf\([^()]*\)|String\((?:error|cause)\))`;
    const matching = new RegExp(
      String.raw`${message}\??\.(?:includes|startsWith|endsWith|match|search|indexOf)\(|` +
        String.raw`\.(?:test|exec)\([\w.?]*${message}\)|` +
        String.raw`(?:(?:error|cause)\.message|messageOf\([^()]*\)) [!=]== `,
      "g",
    );
    const readers = sources
      .filter((file) => !/^(?:test|bench)\//.test(file))
      .flatMap((file) => {
        const text = read(file);
        return [...text.matchAll(matching)].map(({ index }) => {
          const above = [
            ...text.slice(0, index).matchAll(/^(?:\w+ )*(?:function|class|const) (\w+)/gm),
          ];
          return `${file} ${above.at(-1)?.[1]}`;
        });
      });
    assert.deepEqual([...new Set(readers)].toSorted(), MESSAGE_READERS);
  });

  it("reads stored JSON files in one place, whose errors name the file", () => {
    const reading =
      /JSON\.parse\([^;]*\bread(?:File|IfThere)|\bread(?:File|IfThere)\w*\([^;]*(?:;[^;]*){0,3}JSON\.parse\(/;
    assert.deepEqual(
      sources.filter(
        (file) => !/^(?:test|bench|tools|docs)\//.test(file) && reading.test(read(file)),
      ),
      // These read files of the package or of other programs, or run without Skep's modules.
      [
        "lib/package-root.ts",
        "lib/source-lines.ts",
        "worker/runtime/cdi.ts",
        "worker/runtime/docker/pause-watchdog.ts",
      ],
    );
  });

  it("sends requests only by the route table, which clients import only as types", () => {
    const clients = sources.filter((file) => /^(?:cli|client|dashboard|node)\//.test(file));
    const raw =
      /(?<!navigator\.locks)\.request(?:<|\((?!\)))|\.(?:stream|upgrade)\(\s*\{(?!\s*\.\.\.call\b)|\bmethod: "\w+",\s*path\b/;
    assert.deepEqual(
      clients.filter((file) => raw.test(read(file))),
      [
        "client/api.ts",
        "client/transport/exchange.ts",
        "client/transport/open-api.ts",
        "client/transport/turns.ts",
      ],
    );
    const loading = clients.filter((file) =>
      loadedBy(file).some((name) => /^contract\/routes\/(?!route\.ts)/.test(name)),
    );
    assert.deepEqual(loading, ["dashboard/server/calls.ts", "dashboard/server/pass-on.ts"]);
  });

  it("has no markers of unfinished work", () => {
    const words = /\b(?:TODO|FIXME|XXX|HACK)\b|not implemented|@ts-ignore|@ts-expect-error/;
    const found = sources.filter((file) => file !== "test/tidy.test.ts" && words.test(read(file)));
    assert.deepEqual(found, []);
  });

  it("names no path of a developer's machine", () => {
    const found = tracked
      .filter((file) => !file.endsWith("package-lock.json") && file !== "test/tidy.test.ts")
      .filter((file) => /\/(?:home|Users)\/\w+|\/work\//.test(read(file)));
    assert.deepEqual(found, []);
  });

  it("has the files and headings that its documents link to", () => {
    const pages = tracked.filter((file) => file.endsWith(".md"));
    const anchors = new Map(
      pages.map((page) => {
        const headings = [...read(page).matchAll(/^#+ (.+)$/gm)];
        return [page, headings.map(([, heading = ""]) => anchorOf(heading))];
      }),
    );
    const links = pages.flatMap((page) =>
      [...read(page).matchAll(/\]\((?!https?:)([^)#\s]*)#?([^)\s]*)\)/g)].map(
        ([, file = "", anchor = ""]) => ({
          page,
          target: file === "" ? page : path.join(path.dirname(page), file),
          anchor,
        }),
      ),
    );
    assert.ok(links.length > 0);
    const dead = links.filter(
      ({ target, anchor }) =>
        !fs.existsSync(path.join(ROOT, target)) ||
        (anchor !== "" && !anchors.get(target)?.includes(anchor)),
    );
    assert.deepEqual(dead, []);
  });

  it("has the tests for each section of docs/security.md", () => {
    const sections = [...read("docs/security.md").matchAll(/^## (.+)$/gm)].map(
      ([, title]) => title,
    );
    assert.deepEqual(Object.keys(SECURITY_TESTS), sections);
    const gone = Object.values(SECURITY_TESTS)
      .flat()
      .filter(([file, title]) => {
        const titles = tracked.includes(file) ? read(file).matchAll(/\bit\("([^"]+)"/g) : [];
        return ![...titles].some(([, found]) => found === title);
      });
    assert.deepEqual(gone, []);
  });
});
