/** A one-line change to a small project: `swarm up --build` to three machines, beside Compose on one. */
import assert from "node:assert/strict";
import fs from "node:fs";
import { IMAGE, importImage, makeBusyboxTar } from "../test/docker/busybox-image.ts";
import { missingForMachines } from "../test/lab/image.ts";
import { copyPackage } from "../test/lab/install-skep.ts";
import { Lab } from "../test/lab/lab.ts";
import type { Machine } from "../test/lab/machine.ts";
import { allowSsh } from "../test/lab/ssh.ts";
import type { Task } from "../contract/api/types.ts";
import { resultOf, type CaseResult } from "./report.ts";
import type { BenchModules, BenchOptions } from "./suite.ts";

const COMPOSE = process.env["SKEP_COMPOSE"] ?? "";
const BUILDX = process.env["SKEP_BUILDX"] ?? "";
/** containerd's store has each layer twice, and the classic one unpacks an archive before it loads it. */
const DISK_MEGABYTES_PER_IMAGE_MEGABYTE = 6;
const SYSTEM_MEGABYTES = 1_024;

const DOCKERFILE = "FROM base:1\nCOPY version /app/version\n";
const COMPOSE_FILE = `x-app: &app
  build: .
  depends_on: { migrate: { condition: service_completed_successfully } }
services:
  migrate:
    build: .
    command: cat /app/version
  web:
    <<: *app
    command: sh -c 'trap exit TERM; busybox httpd -f -p 80 -h /app & wait'
    healthcheck: { test: "busybox wget -qO- 127.0.0.1/version", interval: 1s }
    deploy: { replicas: 2 }
  worker:
    <<: *app
    command: sh -c 'trap exit TERM; sleep 86400 & wait'
`;

/** Figures by case. */
type Round = Readonly<Record<string, number>>;

/** A system that releases the project from its own folder on the laptop. */
interface Side {
  readonly project: string;
  readonly up: string;
  /** Where its containers run. */
  readonly hosts: readonly Machine[];
  /** When the phases between the build and the end were over, for a release that began at `sinceMs`. */
  readonly marks: (sinceMs: number) => Promise<Round>;
}

/** A fourth machine with an engine, both programs, and a base image that no node has. */
async function addLaptop(lab: Lab, megabytes: number): Promise<Machine> {
  const { site } = lab;
  const laptop = await site.add("laptop");
  for (const { disk } of site.machines)
    disk.resize(SYSTEM_MEGABYTES + DISK_MEGABYTES_PER_IMAGE_MEGABYTE * megabytes);
  await allowSsh(site, site.machines);
  await laptop.boot();
  await copyPackage(laptop);
  for (const [name, program] of Object.entries({ compose: COMPOSE, buildx: BUILDX })) {
    if (program === "") continue;
    const plugin = `/usr/local/lib/docker/cli-plugins/docker-${name}`;
    laptop.write(plugin, "");
    fs.copyFileSync(program, laptop.file(plugin));
    fs.chmodSync(laptop.file(plugin), 0o755);
  }
  await importImage(laptop.docker, await makeBusyboxTar(fs.mkdtempSync(`${site.dir}/image-`)));
  await laptop.run(`set -e; mkdir base; head -c ${megabytes}MB /dev/urandom >base/ballast
    printf 'FROM ${IMAGE}\\nCOPY ballast /\\n' >base/Dockerfile
    docker build --tag base:1 base; rm -r base`);
  return laptop;
}

/** All machines have the clock of this one. */
async function taskMarks(lab: Lab, sinceMs: number): Promise<Round> {
  const all = await lab.member("m1").swarmd.get<readonly Task[]>("/tasks");
  const tasks = all.filter(({ CreatedAt }) => Date.parse(CreatedAt) > sinceMs);
  const lastIn = (state: string): number =>
    Math.max(
      ...tasks.flatMap(({ Status }) =>
        Status.State === state ? Date.parse(Status.Timestamp ?? "") : [],
      ),
    );
  return {
    upload: Math.min(...tasks.map(({ CreatedAt }) => Date.parse(CreatedAt))),
    migration: lastIn("complete"),
    replicas: lastIn("running"),
  };
}

async function builtAtMs(laptop: Machine, project: string): Promise<number> {
  const times = await laptop.run(
    `docker image inspect --format '{{json .Metadata.LastTagTime}}' ${project}-{migrate,web,worker}`,
  );
  return Math.max(...times.split("\n").map((time) => Date.parse(JSON.parse(time) as string)));
}

/** The version in each running container of the project. */
async function versionsOf({ project, hosts }: Side): Promise<readonly string[]> {
  const script = `docker ps --quiet --filter name=${project} | xargs -I ID docker exec ID cat /app/version`;
  const texts = await Promise.all(hosts.map((host) => host.run(script)));
  return texts.flatMap((text) => text.split("\n")).filter(Boolean);
}

/** Releases a new version, and then the same one again. */
async function release(
  laptop: Machine,
  side: Side,
  count: number,
  { clock, say, signal }: BenchModules,
): Promise<Round> {
  signal.throwIfAborted();
  const { project } = side;
  const up = (): Promise<string> => laptop.run(`cd ${project}; ${side.up} 2>&1`);
  // It differs between the sides, so that neither finds the other's build in the cache.
  const version = `${project} ${count}`;
  laptop.write(`/root/${project}/version`, `${version}\n`);
  const startMs = clock.now();
  const output = await up();
  const endMs = clock.now();
  say(`${side.up}\n${output}`);
  assert.deepEqual(await versionsOf(side), [version, version, version]);
  const build = await builtAtMs(laptop, project);
  const marks = Object.entries({ build, ...(await side.marks(startMs)), rest: endMs });
  const phases = marks.map(([name, atMs], at) => {
    return [`change/${name}`, (atMs - (marks[at - 1]?.[1] ?? startMs)) / 1_000] as const;
  });
  const againMs = clock.now();
  await up();
  return {
    change: (endMs - startMs) / 1_000,
    ...Object.fromEntries(phases),
    unchanged: (clock.now() - againMs) / 1_000,
    lines: output.split("\n").length,
  };
}

async function measure(
  store: string,
  megabytes: number,
  rounds: number,
  modules: BenchModules,
): Promise<readonly CaseResult[]> {
  modules.say(`the ${store} store, ${megabytes} MB`);
  process.env["SKEP_STORE"] = store;
  const lab = new Lab();
  await using _ = { [Symbol.asyncDispose]: () => lab.close() };
  await lab.open({ managers: 3, workers: 0 });
  if (store === "mixed") process.env["SKEP_STORE"] = "containerd";
  const laptop = await addLaptop(lab, megabytes);
  const skep: Side = {
    project: "shop",
    up: `swarm -H ssh://root@${lab.member("m1").host.address} up --build`,
    hosts: lab.members.map(({ host }) => host),
    marks: (sinceMs) => taskMarks(lab, sinceMs),
  };
  const compose: Side = {
    project: "peer",
    up: "docker compose up -d --build --wait",
    hosts: [laptop],
    marks: () => Promise.resolve({}),
  };
  for (const { project } of [skep, compose]) {
    laptop.write(`/root/${project}/Dockerfile`, DOCKERFILE);
    laptop.write(`/root/${project}/compose.yaml`, COMPOSE_FILE);
  }
  const ours: Round[] = [];
  const peer: Round[] = [];
  for (let count = 0; count <= rounds; count++) {
    ours.push(await release(laptop, skep, count, modules));
    if (COMPOSE !== "") peer.push(await release(laptop, compose, count, modules));
  }
  // The first release sends the whole image, and does not count.
  const valuesOf = (all: readonly Round[], name: string): readonly number[] =>
    all.slice(1).flatMap((round) => round[name] ?? []);
  return Object.keys(ours[0] ?? {}).map((name) =>
    resultOf({
      case: `${store}/${megabytes}MB/${name}`,
      unit: name === "lines" ? "lines" : "s",
      better: "lower",
      ours: valuesOf(ours, name),
      peer: valuesOf(peer, name),
    }),
  );
}

/** Each combination of store and size gets new machines. */
export async function releaseSuite(
  { only, stores, megabytes, rounds }: BenchOptions,
  modules: BenchModules,
): Promise<readonly CaseResult[]> {
  if (only.length > 0) throw new Error("choose the cases with --stores and --megabytes");
  const missing = missingForMachines();
  if (missing !== "") throw new Error(missing);
  if (COMPOSE === "") modules.say("Compose is not measured: set SKEP_COMPOSE");
  if (BUILDX === "") modules.say("the legacy builder is used: set SKEP_BUILDX");
  const results: CaseResult[] = [];
  for (const store of stores)
    for (const size of megabytes) results.push(...(await measure(store, size, rounds, modules)));
  return results;
}
