import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import fs from "node:fs";
import { join } from "node:path";
import { PassThrough, Readable } from "node:stream";
import { splitWords } from "../../../lib/words.ts";
import { runSwarm, type World } from "../../cli/harness.ts";
import { imageRoot } from "../../lab/image.ts";
import { SystemCluster } from "../../system/cluster.ts";
import { IMAGE, useEngine } from "../engine.ts";

const COMMON = `image: "${IMAGE}", stop_grace_period: 0s, networks: [bridge], restart: always`;
const fileWith = (edition: string) => `services:
  db: { ${COMMON}, command: sleep 300, deploy: { replicas: 2, update_config: { monitor: 1ms } } }
  web: { ${COMMON}, command: sleep 300, depends_on: [db], volumes: ["media:/media", "./data:/data"],
    secrets: [pw], environment: { EDITION: ${edition} }, deploy: { update_config: { monitor: 1ms } } }
  tool: { image: "${IMAGE}", networks: [bridge], command: echo default, profiles: [tools] }
volumes: { media: {} }
secrets: { pw: { file: pw.txt } }
networks: { bridge: { external: true } }
`;

describe("swarm compose exec, run and cp, on an engine", function () {
  this.timeout(120_000);
  const engine = useEngine();
  const cluster = new SystemCluster();
  const files: Record<string, string> = {};
  let host = "";
  const at = (name: string): string => join(engine().dir, "shop", name);
  const read = (name: string): string => fs.readFileSync(at(name), "utf8");

  function write(name: string, content: string): void {
    fs.mkdirSync(join(at(name), ".."), { recursive: true });
    fs.writeFileSync(at(name), content);
    files[at(name)] = content;
  }
  /** Returns the standard output, or after a failure the errors. `@` stands for the project's folder. */
  async function compose(line: string, expected = 0, world: World = {}): Promise<string> {
    const words = splitWords(`compose -f @/compose.yaml ${line}`.replaceAll("@", at("")));
    const env = { SWARM_HOST: host };
    const { status, out, err } = await runSwarm(words, undefined, { env, files, ...world });
    assert.equal(status, expected, `${line}\n${out}${err}`);
    return expected === 0 ? out : err;
  }
  async function bytesOf(line: string, input = Buffer.alloc(0)): Promise<Buffer> {
    const chunks: Buffer[] = [];
    const output = new PassThrough().on("data", (chunk: Buffer) => chunks.push(chunk));
    const parts = Array.from({ length: input.length >> 16 }, (_, n) =>
      input.subarray(n << 16, (n + 1) << 16),
    );
    await compose(line, 0, { terminal: { input: Readable.from(parts), output } });
    return Buffer.concat(chunks);
  }
  const services = async (): Promise<string> =>
    (
      await runSwarm(["service", "ls", "--format={{.Name}}"], undefined, {
        env: { SWARM_HOST: host },
      })
    ).out.replace(/^.*-run-.*\n/gm, "");

  before(async () => {
    const flags = ["--runtime", "docker", "--docker-host", engine().host, "--prefer-local-images"];
    const manager = await cluster.add("m1", flags);
    await cluster.init(manager);
    host = `unix://${manager.socket}`;
    write("compose.yaml", fileWith("one"));
    write("pw.txt", "secret ");
    write("data/seed", "seed");
  });
  after(() => cluster.remove());

  it("runs before the first up, with volumes, secrets and dependencies", async () => {
    const script = "cat /run/secrets/pw /data/seed; echo kept >/media/file";
    assert.equal(await compose(`run --rm web sh -c '${script}'`), "secret seed");
    assert.equal(await compose("run tool"), "default\n");
    assert.equal(await compose("run -v media:/m:ro --entrypoint cat tool /m/file"), "kept\n");
    assert.equal(await services(), "shop_db\n");
    await compose("up -d --resolve-image never");
    assert.equal(await compose("exec web cat /media/file"), "kept\n");
  });

  it("runs the present definition, and leaves the service as it is", async () => {
    write("compose.yaml", fileWith("two"));
    assert.equal(await compose("run -e 'A={{x}}' web sh -c 'echo $EDITION $A'"), "two {{x}}\n");
    assert.equal(await compose("exec web sh -c 'echo $EDITION'"), "one\n");
  });

  it("passes bytes unchanged, and ends with the command", async () => {
    const bytes = randomBytes(3 << 20);
    for (const verb of ["exec", "run"]) {
      assert.ok(bytes.equals(await bytesOf(`${verb} web cat`, bytes)), verb);
      await compose(`${verb} web sh -c 'exit 3'`, 3, { terminal: { input: new PassThrough() } });
    }
  });

  it("copies in and out by the rules of docker cp", async () => {
    write("tree/sub/a", "a");
    fs.symlinkSync("sub/a", at("tree/link"));
    await compose("cp --all @/tree db:/new");
    await compose("cp @/tree db:/new");
    await compose("cp -a --index 2 @/tree/sub/. db:new");
    await compose("cp -L @/tree/link db:/new/b");
    assert.equal(await compose("exec --index 1 db ls /new"), "b\nlink\nsub\ntree\n");
    assert.equal(await compose("exec --index 2 db cat /new/a /new/b /new/tree/link"), "aaa");
    await compose("cp db:/new @/out");
    await compose("cp db:/new/sub/. @/out");
    await compose("cp -L db:/new/link @/out/c");
    await compose("cp db:/new/sub @/out/tree/sub");
    assert.equal(
      ["a", "b", "c", "link", "tree/sub/sub/a"].map((one) => read(`out/${one}`)).join(""),
      "aaaaa",
    );
    const archive = await bytesOf("cp db:/new/sub -");
    await compose("cp - web:/media", 0, { files: { ...files, "-": archive } });
    assert.equal(await compose("exec web cat /media/sub/a"), "a");
    write("big", "x".repeat(20 << 20));
    await compose("cp @/big web:/media/");
    await compose("cp web:/media/big @/back");
    assert.ok(read("back") === read("big"));
    assert.match(await compose("cp db:/none @/x", 1), /could not find the file/);
    assert.match(await compose("cp @/big db:/none/", 1), /no such directory/);
    assert.match(await compose("cp @/tree db:/new/b", 1), /directory to the file/);
    assert.match(await compose("cp @/big web:/run/secrets/pw", 1), /read-only|busy/);
  });

  it("runs while the project is stopped, and after down", async () => {
    await compose("stop");
    assert.match(await compose("cp web:/media/file @/x", 1), /swarm compose run --no-deps/);
    assert.equal(await compose("run web cat /media/file"), "kept\n");
    await compose("exec db true");
    await compose("exec web true", 1);
    await compose("down");
    assert.equal(await compose("run --no-deps web cat /media/file"), "kept\n");
    assert.equal(await services(), "");
  });

  it("runs the image that --build has made", async () => {
    write(
      "compose.yaml",
      "services: { app: { build: app, networks: [bridge] } }\nnetworks: { bridge: { external: true } }",
    );
    for (const code of ["old", "new"]) {
      write("app/Dockerfile", `FROM ${IMAGE}\nCMD ["echo", "${code}"]\n`);
      assert.equal(await compose("run --build app"), `${code}\n`);
    }
  });

  for (const place of ["a node", "the user's machine"])
    it(`builds an image from another service's new image, on ${place}`, async () => {
      write(
        "compose.yaml",
        `services:
  base: { build: base, image: shop-base, networks: [bridge] }
  app: { build: app, depends_on: [base], networks: [bridge] }
networks: { bridge: { external: true } }`,
      );
      write("app/Dockerfile", `FROM shop-base\nCMD ["cat", "/code"]\n`);
      const PATH = fs.mkdtempSync(join(engine().dir, "bin-"));
      if (place !== "a node")
        fs.symlinkSync(join(imageRoot("28"), "usr/bin/docker"), join(PATH, "docker"));
      const env = { SWARM_HOST: host, DOCKER_HOST: engine().host, DOCKER_CONFIG: PATH, PATH };
      for (const code of [`old on ${place}`, `new on ${place}`]) {
        write("base/Dockerfile", `FROM ${IMAGE}\nCOPY code /code\n`);
        write("base/code", code);
        await compose("build", 0, { env });
        assert.equal(await compose("run --no-deps app"), code);
      }
    });
});
