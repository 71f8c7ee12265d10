import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import fs from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import fc from "fast-check";
import { stringify } from "yaml";
import { isSwarmError } from "../../../lib/errors.ts";
import { skipWhere } from "../../skip-where.ts";
import { loadText } from "./load-text.ts";

/** The program of Docker Compose 2 or later. */
const COMPOSE = process.env["SKEP_COMPOSE"] ?? "docker-compose";
const RUNS = Number(process.env["SKEP_COMPOSE_RUNS"] ?? 500);
const VARIABLES = { SET: "set", EMPTY: "" };
const NAMES = ["A", "B", "C"];
const REFUSED = "refused";

/** Files by name: `.env`, `base.yml`, and those that are merged in the order of `MERGED`. */
type Project = Readonly<Record<string, string>>;
const MERGED = ["one.yml", "two.yml"];

/** The compared fields of a service. */
interface Meaning {
  readonly user: string;
  readonly env: readonly string[];
  readonly labels: readonly string[];
  readonly ports: readonly string[];
  readonly dns: readonly string[];
}

interface ComposeService {
  readonly user?: string;
  readonly environment?: Record<string, string>;
  readonly labels?: Record<string, string>;
  readonly ports?: readonly { published: string; target: number }[];
  readonly dns?: readonly string[];
}

const pairs = (map: Readonly<Record<string, string>> = {}): readonly string[] =>
  Object.entries(map)
    .filter(([name]) => !name.startsWith("com.docker."))
    .map(([name, value]) => `${name}=${value}`)
    .toSorted();

function bySkep(project: Project): Record<string, Meaning> | typeof REFUSED {
  const [first = "", ...merged] = MERGED.flatMap((name) => project[name] ?? []);
  const files = Object.fromEntries(Object.entries(project).map(([n, t]) => [`/project/${n}`, t]));
  try {
    const { services } = loadText(first, { merged, files, variables: VARIABLES });
    return Object.fromEntries(
      services.map(({ Name = "", TaskTemplate: { ContainerSpec: spec }, EndpointSpec }) => [
        Name.replace("app_", ""),
        {
          user: spec?.User ?? "",
          env: spec?.Env ?? [],
          labels: pairs(spec?.Labels),
          ports: (EndpointSpec?.Ports ?? [])
            .map((p) => `${p.PublishedPort}:${p.TargetPort}`)
            .toSorted(),
          dns: (spec?.DNSConfig?.Nameservers ?? []).toSorted(),
        },
      ]),
    );
  } catch (error) {
    if (isSwarmError(error, "invalid")) return REFUSED;
    throw error;
  }
}

function byCompose(project: Project): Record<string, Meaning> | typeof REFUSED {
  const cwd = fs.mkdtempSync(path.join(tmpdir(), "skep-compose-"));
  try {
    for (const [name, text] of Object.entries(project))
      fs.writeFileSync(path.join(cwd, name), text);
    const files = MERGED.filter((name) => name in project).flatMap((name) => ["--file", name]);
    const args = ["--project-name", "app", ...files, "config", "--format", "json"];
    const env = { ...VARIABLES, PATH: process.env["PATH"], HOME: cwd };
    const { status, stdout } = spawnSync(COMPOSE, args, { cwd, env, encoding: "utf8" });
    if (status !== 0) return REFUSED;
    // Its output is a Compose file again, in which a dollar sign is doubled.
    const { services } = JSON.parse(stdout.replaceAll("$$", "$")) as {
      services: Record<string, ComposeService>;
    };
    return Object.fromEntries(
      Object.entries(services).map(([name, service]) => [
        name,
        {
          user: service.user ?? "",
          env: pairs(service.environment),
          labels: pairs(service.labels),
          ports: (service.ports ?? []).map((p) => `${p.published}:${p.target}`).toSorted(),
          dns: (service.dns ?? []).toSorted(),
        },
      ]),
    );
  } finally {
    fs.rmSync(cwd, { recursive: true });
  }
}

const joined = (part: fc.Arbitrary<string>, maxLength: number, by = "") =>
  fc.array(part, { maxLength }).map((parts) => parts.join(by));

const variable = fc.constantFrom(...NAMES, "SET", "EMPTY", "UNSET");
const word = fc.constantFrom("pa", "Word9", "é", " ", "-", ":", "=", "/", "#", " # ", "$$", "$2y");
const { template } = fc.letrec<{ template: string; part: string }>((tie) => ({
  template: joined(tie("part"), 3),
  part: fc.oneof(
    { maxDepth: 3 },
    word,
    variable.map((name) => `$${name}`),
    variable.map((name) => `\${${name}}`),
    fc.constant("{a}"),
    fc
      .tuple(variable, fc.constantFrom(":-", "-", ":+", "+"), tie("template"))
      .map(([name, operator, operand]) => `\${${name}${operator}${operand}}`),
  ),
}));
const oddity = fc.oneof(
  fc.constantFrom(...String.raw`\n \t \d \\ \$ \" \' \0101 \x`.split(" ")),
  fc.constantFrom("\n", "\t#", "$", "${", "${UNSET:?no}", "${SET?no}", "}", '"', "'"),
);
const value = joined(fc.oneof({ arbitrary: template, weight: 4 }, oddity), 3);
const assignment = fc
  .tuple(
    fc.constantFrom("", "", "export ", "  "),
    fc.constantFrom(...NAMES),
    fc.constantFrom("=", "=", " = ", ": "),
    fc.constantFrom("", '"', "'"),
    value,
    fc.constantFrom("", "", " ", " # comment"),
  )
  .map(
    ([before, name, sign, quote, text, after]) =>
      before + name + sign + quote + text + quote + after,
  );
const dotEnv = joined(
  fc.oneof({ arbitrary: assignment, weight: 6 }, fc.constantFrom("", "# A=1", "SET")),
  4,
  "\n",
);

const some = (...items: readonly string[]) =>
  fc.uniqueArray(fc.constantFrom(...items), { minLength: 1 }).map((list) => `[${list.join(", ")}]`);
const field = (key: string, given: fc.Arbitrary<string>) =>
  fc.oneof(
    { arbitrary: fc.constant(""), weight: 4 },
    { arbitrary: given.map((text) => `${key}: ${text}, `), weight: 4 },
    given.map((text) => `${key}: !override ${text}, `),
    fc.constant(`${key}: !reset null, `),
  );
/** Its variables have the value `own`. Compose misreads one that repeats an earlier file's value (docs/stacks.md). */
const service = (own: string, ...bases: readonly string[]) =>
  fc
    .tuple(
      fc.constantFrom("", ...bases.map((base) => `extends: ${base}, `)),
      field("user", fc.constantFrom("ann", "bob")),
      field("ports", some('"80:80"', '"80:81"', '"90:80"')),
      field("dns", some("1.1.1.1", "9.9.9.9")),
      field(
        "environment",
        fc.oneof(some(`A=${own}`, `B=${own}`), fc.constant(`{ A: ${own}, C: ${own} }`)),
      ),
      field("labels", some(`k=${own}`, `l=${own}`)),
    )
    .map((fields) => `{ ${fields.join("")}image: x }`);
const FROM_FILE = "{ file: base.yml, service: base }";
const services = (file: string) =>
  fc
    .tuple(service(`db${file}`, FROM_FILE), service(`web${file}`, "db", FROM_FILE))
    .map(([db, web]) => `services:\n  db: ${db}\n  web: ${web}\n`);

describe("Compose files, compared with Docker Compose", function () {
  this.timeout(RUNS * 2_000);

  before(function () {
    const { stdout } = spawnSync(COMPOSE, ["config", "--help"], { encoding: "utf8" });
    const isThere = stdout?.includes("--format");
    skipWhere(this, isThere ? "" : "Docker Compose 2 or later is missing (SKEP_COMPOSE)");
  });

  function agree(projects: fc.Arbitrary<Project>): void {
    let accepted = 0;
    const property = fc.property(projects, (project) => {
      const wanted = byCompose(project);
      assert.deepEqual(bySkep(project), wanted);
      if (wanted !== REFUSED) accepted++;
    });
    fc.assert(property, { numRuns: RUNS });
    assert.ok(accepted > RUNS / 2, `Compose accepted only ${accepted} of ${RUNS} projects`);
  }

  it("reads .env and interpolates variables identically", () => {
    agree(
      fc.tuple(dotEnv, template).map(([env, text]) => {
        const labels = { text, ...Object.fromEntries(NAMES.map((n) => [n, `\${${n}-unset}`])) };
        return {
          ".env": `${env}\n`,
          "one.yml": stringify({ services: { web: { image: "x", labels } } }),
        };
      }),
    );
  });

  it("extends, merges, resets and overrides identically", () => {
    agree(
      fc.record({
        "one.yml": services("1"),
        "two.yml": services("2"),
        "base.yml": service("base").map((base) => `services:\n  base: ${base}\n`),
      }),
    );
  });
});
