import assert from "node:assert/strict";
import fs from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { newLayers } from "../../cli/data/new-layers.ts";
import { digestOf } from "../../contract/api/image-config.ts";
import { systemClock } from "../../lib/clock.ts";
import { reservePort } from "../fakes/reserve-port.ts";
import { filesIn } from "../fakes/tar-entries.ts";

/** Pushes the image in image.json as an engine does, and records its commands and the blobs that it has read. */
const ENGINE = `
const fs = require("node:fs");
const log = (text) => fs.appendFileSync(process.env.DIR + "/log", text + "\\n");
const { blobs, manifest, isRemote } = require(process.env.DIR + "/image.json");
const tag = process.argv[3];
log("push");
push();
async function push() {
  if (isRemote) console.error("dial tcp:\\nconnection refused"), process.exit(1);
  const [origin, name] = ["http://" + tag.split("/")[0], tag.split(/[/:]/)[2]];
  const ask = async (method, path, body) => {
    const answer = await fetch(origin + path, { method, body });
    return answer.ok || answer.status === 404 ? answer : process.exit(1);
  };
  for (const [digest, content] of Object.entries(blobs)) {
    if ((await ask("HEAD", "/v2/" + name + "/blobs/" + digest)).ok) continue;
    log(content);
    const place = (await ask("POST", "/v2/" + name + "/blobs/uploads/")).headers.get("location");
    await ask("PATCH", place, content.slice(0, 2));
    await ask("PUT", place + "?digest=" + digest, content.slice(2));
  }
  await ask("PUT", "/v2/" + name + "/manifests/latest", manifest);
}`;

const idOf = (text: string) => digestOf(Buffer.from(text));
const fileOf = (text: string) => `blobs/${idOf(text).replace(":", "/")}`;
const LAYERS = ["base", "packages", "code"];
const manifest = JSON.stringify({
  config: { digest: idOf("config") },
  layers: LAYERS.map((text) => ({ digest: idOf(text) })),
});
const blobs = Object.fromEntries([...LAYERS, "config"].map((text) => [idOf(text), text]));

describe("the new layers of a built image", function () {
  this.timeout(30_000);
  let dir: string;
  let port: number;
  let reasons: string[];
  beforeEach(async () => {
    reasons = [];
    dir = fs.mkdtempSync(join(tmpdir(), "skep-new-layers-"));
    port = await reservePort();
    fs.writeFileSync(join(dir, "engine.cjs"), ENGINE);
    const script = `#!/bin/sh\n[ $1 = push ] && exec "$NODE" "$DIR/engine.cjs" "$@"\necho $2 >>"$DIR/log"`;
    fs.writeFileSync(join(dir, "docker"), script, { mode: 0o755 });
    fs.writeFileSync(join(dir, "log"), "");
  });
  afterEach(() => fs.rmSync(dir, { recursive: true }));

  const log = () => fs.readFileSync(join(dir, "log"), "utf8").split("\n").join(" ").trim();

  function archive(id: string, image: object = {}, sizeBytes = 1_000): Promise<Buffer> {
    fs.writeFileSync(join(dir, "image.json"), JSON.stringify({ blobs, manifest, ...image }));
    const env = { PATH: dir, DIR: dir, NODE: process.execPath };
    const onFailure = (reason: string) => void reasons.push(reason);
    const around = { env, signal: new AbortController().signal, port, onFailure };
    const wish = { id, sizeBytes, layerCount: LAYERS.length, known: 2 };
    // A slow start of the program must not count as an engine that is out of reach.
    const clock = Object.assign(Object.create(systemClock), { after: () => () => {} });
    const saved = () => Readable.from([Buffer.from("saved")]);
    return buffer(newLayers(wish, { ...around, clock }, saved));
  }

  for (const [store, id, steps] of [
    ["classic", idOf("config"), "tag push config push code rm"],
    ["containerd", idOf(manifest), "tag push push code config rm"],
  ] as const)
    it(`are the only ones that the ${store} store reads`, async () => {
      assert.deepEqual(await filesIn(await archive(id)), {
        [fileOf("code")]: "code",
        [fileOf("config")]: "config",
        "manifest.json": JSON.stringify([{ Config: fileOf("config"), Layers: LAYERS.map(fileOf) }]),
      });
      assert.deepEqual([log(), reasons], [steps, []]);
    });

  for (const [what, reason, image, sizeBytes] of [
    [
      "the engine is on another machine",
      /^docker push failed: dial tcp: connection refused$/,
      { isRemote: true },
    ],
    [
      "another image arrives",
      /no manifest with the image/,
      { manifest: manifest.replace(idOf("config"), idOf("other")) },
    ],
    [
      "the configuration is not the image's",
      /configuration|docker push failed/,
      { blobs: { ...blobs, [idOf("config")]: "other" } },
    ],
    ["more arrives than the image has", /docker push failed/, {}, 1],
  ] as const)
    it(`come from docker save if ${what}`, async () => {
      assert.equal((await archive(idOf("config"), image, sizeBytes)).toString(), "saved");
      assert.match(log(), /^tag push .*rm$/);
      assert.match(reasons.join(), reason);
    });

  it("come from docker save while another command has the port, whose tag stays", async () => {
    const server = createServer();
    await new Promise<void>((resolve) => void server.listen(port, "127.0.0.1", resolve));
    const bytes = await archive(idOf("config")).finally(() => server.close());
    assert.deepEqual([bytes.toString(), log()], ["saved", ""]);
    assert.match(reasons.join(), /address already in use/);
  });
});
