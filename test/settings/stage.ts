/** Runs commands of `swarm` against canned answers, in memory and without waiting, and records all that they do. */
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { Duplex, PassThrough, Readable, Writable } from "node:stream";
import type { Context } from "../../cli/context.ts";
import { runProgram } from "../../cli/program.ts";
import type { Api, Call } from "../../client/api.ts";
import type { Endpoint } from "../../client/transport/endpoint.ts";
import type { Host } from "../../client/hosts/host.ts";
import type { Clock } from "../../lib/clock.ts";
import { SwarmError } from "../../lib/errors.ts";
import { entriesOf, markerLabel, stateLabel } from "../../contract/offsite/snapshots.ts";
import { contextOf, words, type World } from "../cli/harness.ts";
import { NOW } from "../cli/objects.ts";
import { MemoryRepository } from "../fakes/repository.ts";
import { answerTo, FILES, framesFor, streamFor } from "./answers.ts";
import { unpackProject } from "../../api/stacks/unpack-project.ts";
import type { StackRequest } from "../../contract/api/stack-types.ts";

/** What a command has done. */
export interface Transcript {
  readonly status: number;
  /** Requests, scripts on hosts, output (`out:`, `err:`) and the files in `DIR`, one to a line and without quotes. */
  readonly text: string;
}

/** Longer timers are deadlines, which never pass. */
const PAUSE_MS_MAX = 2_000;
/** A command that never ends by itself is interrupted after this many requests, or when it prints these words. */
const CALLS_MAX = 80;
const LAST_WORDS = /^Forwarding /;

/** In the folder of the project, `web` would have two meanings. */
const FILES_OUTSIDE = Object.fromEntries(
  Object.entries(FILES).filter(([name]) => name !== "compose.yaml"),
);

function hastyClock(): Clock {
  let passedMs = 0;
  return {
    now: () => NOW + passedMs,
    monotonic: () => passedMs,
    turn: () => Promise.resolve(),
    after(ms, fire) {
      if (ms > PAUSE_MS_MAX) return () => {};
      const immediate = setImmediate(() => {
        passedMs += PAUSE_MS_MAX;
        fire();
      });
      return () => clearImmediate(immediate);
    },
  };
}

/** A `docker` that has every image, and builds any. */
const DOCKER = `#!/bin/sh\n[ "$1" = build ] || echo '[{"Id":"sha256:own","RootFS":{}}]'\n`;

/** A directory with {@link DOCKER}, the saved context `prod`, a package and a file `old`. */
function makeDirectory(): string {
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), "skep-flags-"));
  fs.mkdirSync(path.join(dir, "contexts"));
  fs.writeFileSync(path.join(dir, "contexts/prod.json"), '{"host":"tcp://prod.test:2376"}');
  for (const name of ["skep.deb", "old"]) fs.writeFileSync(path.join(dir, name), "");
  fs.writeFileSync(path.join(dir, "docker"), DOCKER, { mode: 0o755 });
  return dir;
}

function filesIn(dir: string): readonly string[] {
  const names = fs.readdirSync(dir, { recursive: true, encoding: "utf8" });
  return names
    .filter((name) => name.endsWith(".json"))
    .map(
      (name) =>
        `file ${name}: ${JSON.stringify(JSON.parse(fs.readFileSync(path.join(dir, name), "utf8")))}`,
    );
}

/** Its snapshots are `older` and `newer`. */
function repositoryWithStates(): MemoryRepository {
  const repository = new MemoryRepository();
  const writer = { clusterId: "c1", sinceMs: 0 };
  const rest = { tree: "", timeMs: 0, content: Buffer.from("state") };
  const states = ["older", "newer"].map((id, at) => ({ ...stateLabel(writer, at), ...rest, id }));
  const marker = markerLabel(writer, entriesOf(states), []);
  repository.snapshots = [...states, { ...marker, ...rest, id: "marker" }];
  return repository;
}

class Stage {
  readonly lines: string[] = [];
  readonly #abort = new AbortController();
  readonly #clock = hastyClock();
  readonly #line: string;
  #calls = 0;

  constructor(line: string) {
    this.#line = line;
  }

  contextIn(dir: string | undefined, files: World["files"]): Context {
    const print = (stream: "out" | "err", text: string): void => {
      this.lines.push(`${stream}: ${text}`);
      if (LAST_WORDS.test(text)) setImmediate(() => this.#abort.abort());
    };
    const isInProject = /^(up|compose|apply|stack) /.test(this.#line);
    const world = {
      files: { ...(isInProject ? FILES : FILES_OUTSIDE), ...files },
      clock: this.#clock,
      signal: this.#abort.signal,
      answer: "sesame",
      // Without a terminal, a restore asks nothing.
      terminal: { isInputTTY: this.#line.startsWith("backup restore ") },
    };
    let isUp = !/^(init|join|backup (state|offsite) restore) /.test(this.#line);
    return {
      ...contextOf(
        undefined,
        {
          ...world,
          ...(dir && { configDir: dir }),
          env: { DOCKER_CONFIG: "/docker", PATH: dir ?? "/nowhere" },
        },
        print,
      ),
      connect: (endpoint) => {
        this.lines.push(`connect ${JSON.stringify(endpoint)}`);
        const absent = new SwarmError("unavailable", "no swarmd", { details: { errno: "ENOENT" } });
        const ping = (): Promise<void> => (isUp ? Promise.resolve() : Promise.reject(absent));
        return Promise.resolve({ ...this.#api(endpoint, ""), ping });
      },
      daemon: ({ stateDir, flags }) => {
        isUp = true;
        this.lines.push(`swarmd ${stateDir} ${flags.join(" ")}`);
        return Promise.resolve({ pid: 1, logFile: "", stop: () => Promise.resolve("") });
      },
      proveBackup: () => Promise.resolve(answerTo({ method: "GET", path: "summary" }, "") as never),
      openHost: (destination) => this.#host(destination),
      openRepository: repositoryWithStates,
    };
  }

  #api(endpoint: Endpoint, host: string): Api {
    const note = async (call: Call): Promise<void> => {
      await Promise.resolve();
      if (++this.#calls > CALLS_MAX) this.#abort.abort();
      this.#abort.signal.throwIfAborted();
      const { method, query = {}, body = {}, headers = {} } = call;
      const { Project: sent } = body as StackRequest;
      const Project = sent && unpackProject(call.path.split("/")[4] ?? "", sent).services;
      this.lines.push(
        `${method} ${call.path} ${JSON.stringify({ ...query, ...(body as object), Project, ...headers })}`,
      );
    };
    const hasJoined = (): boolean =>
      this.lines.some((line) => /^POST \/swarm\/(init|join)/.test(line));
    const isNew = (): boolean =>
      this.#line.startsWith("backup offsite restore") &&
      !this.lines.some((line) => line.startsWith("POST /skep/v1/restore"));
    const answering = (): string => (isNew() ? "new" : host === "new" && hasJoined() ? "" : host);
    return {
      endpoint,
      ping: () => Promise.resolve(),
      request: (call) =>
        note(call).then(() => structuredClone(answerTo(call, answering())) as never),
      stream: (call) => note(call).then(() => Readable.from(streamFor(call))),
      upgrade: (call) =>
        note(call).then(() => {
          const writable = new Writable({ write: (_chunk, _encoding, done) => done() });
          return Duplex.from({
            readable: new PassThrough().end(framesFor(call)),
            writable,
          } as never);
        }),
    };
  }

  /** `new` has no Skep yet. The others are in the swarm: Docker's for `migrate plan` and `run`, else Skep's. */
  #host(destination: string): Host {
    const name = destination.replace(/.*@/, "");
    const isInDocker = /^migrate (plan|run)/.test(this.#line);
    const facts = [
      `time=${NOW / 1_000}\nmachine=x86_64\npackages=deb\nsystemd=yes\nipvs=yes\nengine=${isInDocker ? "active" : "inactive"}`,
      name === "new" || isInDocker ? "" : "installation=deb\nmember=yes",
    ].join("\n");
    const api = this.#api({ kind: "unix", path: "", url: "" } as Endpoint, name);
    const run = async (script: string, input?: Readable): Promise<string> => {
      await input?.toArray();
      const isSurvey = script.includes("date +%s");
      this.lines.push(`ssh ${destination}: ${isSurvey ? "facts" : script}`);
      return isSurvey ? facts : "";
    };
    return {
      destination,
      engine: api,
      swarmd: api,
      run,
      follow: async (script) => {
        await run(script);
      },
    };
  }
}

/** Runs `swarm LINE`. `DIR` in it stands for a temporary directory; `files` are added to those that it can read. */
export async function perform(line: string, files?: World["files"]): Promise<Transcript> {
  const dir = /DIR|context|build|^migrate|^image push/.test(line) ? makeDirectory() : undefined;
  try {
    const stage = new Stage(line);
    const { status } = await runProgram(
      words(line.replaceAll("DIR", dir ?? "")),
      stage.contextIn(dir, files),
    );
    const lines = [...stage.lines, ...(dir ? filesIn(dir) : [])];
    return { status, text: lines.join("\n").replaceAll(/\\?"/g, "") };
  } finally {
    if (dir) fs.rmSync(dir, { recursive: true });
  }
}
