import assert from "node:assert/strict";
import { gzipSync } from "node:zlib";
import { unpackProject } from "../../api/stacks/unpack-project.ts";
import { loadStack, type Stack } from "../../compose/load.ts";
import { withVolumes } from "../../compose/with-volumes.ts";
import { projectJson, readProject } from "../../compose/project-json.ts";

const FILE = `services:
  web:
    image: web:1
    volumes: ["./a.conf:/a.conf", "./data:/data"]
    depends_on: { db: { condition: service_started, restart: true } }
    labels: { __proto__: x }
    restart: "no"
    secrets: [key]
  db: { image: "db:1", ports: ["80:80"], ulimits: { nofile: 9 }, healthcheck: { test: "true" } }
  tool: { image: "tool:1", profiles: [tools], volumes: ["./other:/other"] }
secrets: { key: { file: key } }
`;

function load(): Stack {
  return loadStack([{ path: "compose.yaml", bytes: Buffer.from(FILE) }], {
    stack: "shop",
    directory: "/p",
    variables: {},
    profiles: [],
    readFile: (path) => (/conf$|key$/.test(path) ? Buffer.from([0, 255, 34]) : undefined),
    project: {
      kindOf: (path) => (path.endsWith(".conf") ? "file" : "missing"),
      filesIn: () => [{ Path: "", Mode: 0o644, UID: 0, GID: 0 }],
      directoriesIn: () => [],
    },
  });
}

/** Without the fields that are undefined, as JSON has it. */
const plain = (value: unknown): string =>
  JSON.stringify(value, (_, one) => (one instanceof Map || one instanceof Set ? [...one] : one));

const packed = (text: string | Buffer): string => gzipSync(text).toString("base64");

describe("a project as JSON", () => {
  it("comes back as it was", () => {
    const stack = { ...load(), warnings: [] };
    const read = readProject("shop", projectJson(stack));
    assert.equal(plain(read), plain(stack));
    assert.deepEqual([read.places, read.shortPaths], [stack.places, stack.shortPaths]);
    assert.deepEqual(read.secrets, stack.secrets);
  });

  it("lets the manager make a volume of a file that is sent along", () => {
    const read = readProject("shop", projectJson(load()));
    const { directories, writable } = withVolumes(read, new Set(["/p/a.conf"]));
    assert.deepEqual(
      [directories.map(({ shown }) => shown), writable],
      [["./data", "./a.conf"], []],
    );
  });

  it("is refused if a value has another type", () => {
    const text = projectJson(load());
    for (const [from, to] of [
      ['"format":1', '"format":2'],
      ['"name":"shop"', '"name":"other"'],
      ['"services":[', '"services":[null,'],
      ['"services":[', '"services":[{"Name":"x"},'],
      ['"Image":"web:1"', '"Image":1'],
      ['"Mounts":[', '"Mounts":[null,'],
      ['"bytes":', '"bytes":99'],
      ['"places":[', '"places":[1,'],
    ] as const) {
      assert(text.includes(from), from);
      assert.throws(() => readProject("shop", text.replace(from, to)), { code: "invalid" }, to);
    }
  });

  it("is refused before it is parsed if it has too many values or levels", () => {
    const unpack = (text: string) => () => unpackProject("shop", packed(text));
    assert.throws(unpack(`[${"{},".repeat(1_100_000)}`), { code: "exhausted" });
    assert.throws(unpack("[".repeat(200)), { code: "invalid", message: /100 levels/ });
  });

  it("is refused if it is damaged or expands too far, and is not quoted", () => {
    for (const sent of ["hidden", packed('{"a": hidden}'), packed(Buffer.alloc(129 << 20))])
      assert.throws(
        () => unpackProject("shop", sent),
        (error: Error & { code: string }) =>
          error.code === "invalid" && !/hidden/.test(error.message),
      );
  }).timeout(20_000);
});
