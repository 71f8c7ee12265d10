import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import dnsPacket from "dns-packet";
import * as fc from "fast-check";
import { isSwarmError } from "../../lib/errors.ts";
import { withManifest } from "../../contract/volume-archive/archive.ts";
import { tarMember } from "../../contract/volume-archive/tar-blocks.ts";
import { inPieces, tarOf } from "../fakes/tar.ts";
import { mutated, soup, texts, withOddHeaders, withTarChecksums } from "./generators.ts";
import {
  aBackup,
  anImage,
  aSnapshot,
  readAccess,
  readBackup,
  readCompose,
  readDns,
  readEnv,
  readImage,
  readTemplate,
  readVolumeBackup,
} from "./parsers.ts";

/** Inputs for each parser. The release tests ask for more. */
const RUNS = Number(process.env["SKEP_FUZZ_RUNS"] ?? 100);

/** Fails if `parse` throws anything but its own refusal, or if the inputs are all accepted or all refused. */
async function fuzz<T>(inputs: fc.Arbitrary<T>, parse: (input: T) => unknown): Promise<void> {
  const outcomes = new Set<string>();
  const property = fc.property(inputs, async (input) => {
    try {
      outcomes.add((await parse(input)) === false ? "refused" : "accepted");
    } catch (error) {
      if (!isSwarmError(error, "invalid", "failed-precondition")) throw error;
      outcomes.add("refused");
    }
  });
  await fc.assert(property, { numRuns: RUNS, plugins: [fc.timeout(30_000)] });
  assert.deepEqual([...outcomes].toSorted(), ["accepted", "refused"]);
}

const VARIABLE_WORDS = [
  "$",
  "$$",
  "${",
  "}",
  "{",
  ":-",
  "-",
  ":?",
  "?",
  ":+",
  "+",
  "SET",
  "EMPTY",
  "A",
  " ",
];
const YAML_WORDS = [
  ...VARIABLE_WORDS,
  "\n",
  "\n  ",
  "\n    ",
  ": ",
  "- ",
  "[",
  "]",
  ",",
  "&a ",
  "*a",
  "<<: ",
  "!reset ",
  "!override ",
  "? ",
  "|",
  ">",
  "'",
  '"',
  "#",
  "\n---\n",
  "~",
  "0",
  "1e999",
];
const TEMPLATE_WORDS = [
  "{{",
  "}}",
  "{{- ",
  " -}}",
  " ",
  ".",
  ".Service",
  ".Labels",
  ".Name",
  "$",
  "$a",
  ":=",
  "=",
  ",",
  "|",
  "(",
  ")",
  '"',
  "`",
  '"%s"',
  "1",
  "nil",
  "if ",
  "range ",
  "with ",
  "{{else}}",
  "{{end}}",
  "/*",
  "*/",
  "index ",
  "printf ",
  "join ",
  "len ",
  "eq ",
  "and ",
  "not ",
];

/** Compose files with the right keys, and anything as their values. */
function oddStacks(): fc.Arbitrary<string> {
  const keys = [
    "extends",
    "service",
    "file",
    "environment",
    "env_file",
    "ports",
    "volumes",
    "networks",
    "secrets",
    "configs",
    "depends_on",
    "condition",
    "deploy",
    "labels",
    "extra_hosts",
    "logging",
    "driver",
    "ulimits",
    "profiles",
    "command",
    "healthcheck",
    "target",
    "published",
    "source",
    "path",
    "a",
    "b",
    "constructor",
    "__proto__",
  ];
  const scalar = fc.oneof(
    fc.constantFrom<unknown>(
      null,
      true,
      0,
      -1,
      80,
      "a",
      "b",
      "b.yaml",
      "1-3:1-3",
      "a:/a",
      "constructor",
    ),
    soup(VARIABLE_WORDS, 4),
  );
  const { value } = fc.letrec<{ value: unknown }>((tie) => ({
    value: fc.oneof(
      { maxDepth: 3 },
      scalar,
      fc.array(tie("value"), { maxLength: 2 }),
      fc.dictionary(fc.constantFrom(...keys), tie("value"), { maxKeys: 2 }),
    ),
  }));
  const service = fc
    .dictionary(fc.constantFrom(...keys), value, { maxKeys: 2 })
    .map((fields) => ({ image: "x", ...fields }));
  const rest = fc.dictionary(
    fc.constantFrom("include", "networks", "volumes", "secrets", "configs", "name"),
    value,
    { maxKeys: 1 },
  );
  return fc
    .tuple(fc.dictionary(fc.constantFrom("a", "b"), service, { minKeys: 1 }), rest)
    .map(([services, others]) => JSON.stringify({ services, ...others }));
}

describe("a parser, given generated input, accepts it or refuses it with its own error", function () {
  this.timeout(Math.max(this.timeout(), RUNS * 50));

  it("Compose files with wrong syntax", async () => {
    const directory = join(import.meta.dirname, "../compose/stacks");
    const samples = readdirSync(directory)
      .filter((name) => name.endsWith(".yml"))
      .map((name) => readFileSync(join(directory, name), "utf8"));
    await fuzz(texts(samples, YAML_WORDS), (text) => readCompose({ "compose.yaml": text }));
  });

  it("Compose files with wrong values, merged, included and extended", async () => {
    const stack = oddStacks();
    const inputs = fc.record({
      "compose.yaml": stack,
      "compose.2.yaml": fc.oneof(fc.constant(""), stack),
      "b.yaml": stack,
    });
    await fuzz(inputs, readCompose);
  });

  it("variables", async () => {
    await fuzz(soup(VARIABLE_WORDS), (user) =>
      readCompose({ "compose.yaml": JSON.stringify({ services: { a: { image: "x", user } } }) }),
    );
  });

  it(".env files", async () => {
    const sample = `# comment\nexport A=1 # one\nB="a\\n\${A:-x}\\"\nb"\nC='$A'\nSET\nD: \${B:+\${SET?no}}\n`;
    await fuzz(
      texts([sample], [...VARIABLE_WORDS, "=", "\n", "'", '"', "#", "export ", "\\0123"]),
      readEnv,
    );
  });

  it("Go templates", async () => {
    const samples = [
      '{{.Service.Name}}-{{index .Service.Labels "a" | printf "%s%q" .Task.Slot}}',
      '{{$a := ""}}{{range $k, $v := .Service.Labels}}{{$a = join "," $a $k $v}}{{else}}x{{end}}{{$a}}',
      "{{if and (eq .Task.Slot `1`) (lt (len .) 3)}}a{{else if not 0}}b{{end}} {{- /* c */ -}} {{with .Task}}{{.Slot}}{{end}}",
    ];
    await fuzz(texts(samples, TEMPLATE_WORDS), readTemplate);
  });

  it("access files", async () => {
    const sample = `# people\nadmin cn=ann\noperator ou="web team" label=team=web\nviewer token=${"ab".repeat(32)} name=ci\n`;
    const words = [
      "admin ",
      "operator ",
      "viewer ",
      "cn=",
      "ou=",
      "token=",
      "name=",
      "label=",
      '"',
      "a",
      " ",
      "\n",
      "#",
      "=",
    ];
    await fuzz(texts([sample], words), readAccess);
  });

  it("DNS messages", async () => {
    const edns = {
      type: "OPT",
      name: ".",
      udpPayloadSize: 4096,
      options: [{ code: 8, ip: "10.0.0.0", sourcePrefixLength: 24 }],
    };
    const samples = [
      dnsPacket.encode({ id: 1, questions: [{ type: "A", name: "tasks.Web.example" }] }),
      dnsPacket.encode({
        id: 2,
        questions: [{ type: "PTR", name: "1.0.0.10.in-addr.arpa" }],
        additionals: [edns as dnsPacket.Answer],
      }),
    ];
    await fuzz(mutated(samples), readDns);
  });

  it("backups of volumes", async () => {
    const pax = tarMember("x", "x", Buffer.from("10 size=3\n27 SCHILY.acl.access=user:\n"));
    const plain = Buffer.concat([
      tarOf({ a: "one" }).subarray(0, 512),
      pax,
      tarOf({ b: "two" }).subarray(512),
    ]);
    const backup = await buffer(
      Readable.from(withManifest(inPieces(plain), { volume: "v", dataId: "d" })),
    );
    await fuzz(
      fc.oneof(mutated([plain, backup]).map(withTarChecksums), withOddHeaders(plain)),
      readVolumeBackup,
    );
  });

  it("backups of a swarm", async () => {
    const snapshot = await aSnapshot(2);
    await fuzz(mutated([await aBackup(snapshot)]), readBackup);
    await fuzz(mutated([snapshot]), async (damaged) => readBackup(await aBackup(damaged)));
  });

  it("archives of images", async () => {
    const image = anImage(2);
    await fuzz(fc.oneof(mutated([image]).map(withTarChecksums), withOddHeaders(image)), readImage);
  });
});
