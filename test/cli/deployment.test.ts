import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import type { Call } from "../../client/api.ts";
import { refused } from "../../client/transport/errors.ts";
import { openApi } from "../../client/transport/open-api.ts";
import { openLog } from "../../lib/log.ts";
import { codec } from "../../proto/codec.ts";
import { MESSAGE_BYTES_MAX } from "../../proto/node-stream/carried-call.ts";
import { openComposeRig, type ComposeRig } from "./compose-rig.ts";
import type { World } from "./harness.ts";

const SHOP = `  web: { image: "web:1", secrets: [key], volumes: ["rows:/rows"] }
volumes: { rows: }
secrets: { key: { environment: KEY } }`;

describe("the requests of a deployment", function () {
  this.timeout(60_000);
  let rig: ComposeRig;
  let posts: Call[];
  let logged: string;

  const watched = (): World => ({
    env: { KEY: "k" },
    async connect(...args) {
      const api = await openApi(...args);
      const request = async <T>(call: Call): Promise<T> => {
        if (call.method !== "GET") posts.push(call);
        return api.request<T>(call);
      };
      return { ...api, request };
    },
  });

  beforeEach(async () => {
    logged = "";
    const destination = { write: (line: string) => void (logged += line) };
    rig = await openComposeRig(openLog({ level: "trace", destination }));
    posts = [];
  });
  afterEach(() => rig.close());

  it("are one, which its plan sends too", async () => {
    rig.project(SHOP);
    await rig.deploy("--scale web=2 --dry-run", 0, watched());
    assert.equal(await rig.names(), "");
    await rig.deploy("--scale web=2", 0, watched());
    assert.deepEqual(
      posts.map(({ path }) => path),
      ["/skep/v1/stacks/shop/plan", "/skep/v1/stacks/shop"],
    );
    assert.deepEqual(posts[0]?.body, posts[1]?.body);
    assert.equal(await rig.names(), "web");
  });

  it("show in a dry run with --no-recreate the scaling of the real run", async () => {
    rig.project('  web: { image: "web:1" }');
    await rig.deploy();
    const replicas = async () => (await rig.specs())[0]?.Mode?.Replicated?.Replicas;
    const line = "up -d --pull never --no-recreate --scale web=5";
    assert.match(await rig.compose(`${line} --dry-run`, 0, watched()), /Replicas.* 1 .* 5/);
    assert.equal(await replicas(), 1);
    await rig.compose(line, 0, watched());
    assert.equal(await replicas(), 5);
    assert.deepEqual(
      posts.map(({ path }) => path),
      ["/skep/v1/stacks/shop/plan", "/skep/v1/stacks/shop"],
    );
    assert.deepEqual(posts[0]?.body, posts[1]?.body);
  });

  for (const way of ["up", "up --no-recreate", "service scale"])
    it(`say once that replicas share a volume after ${way}`, async () => {
      rig.project(`  db: { image: "own:1", volumes: ["rows:/rows"], deploy: { update_config: { monitor: 1ms } } }
volumes: { rows: }`);
      await rig.deploy();
      const noticesOf = async (count: number, flag = ""): Promise<number> => {
        const text = await (way === "service scale"
          ? rig.swarm(`${way} -d shop_db=${count}`)
          : rig.compose(`${way} -d --pull never --scale db=${count} ${flag}`));
        return text.split("The replicas of shop_db share the volume shop_rows").length - 1;
      };
      if (way !== "service scale") assert.equal(await noticesOf(2, "--dry-run"), 1);
      assert.deepEqual([await noticesOf(2), await noticesOf(3)], [1, 0]);
    });

  it("take nothing from changed files for a service that --no-recreate scales", async () => {
    const env = (KEY: string): World => ({ env: { KEY } });
    for (const image of ["web:0", "web:1"]) {
      rig.project(SHOP.replace("web:1", image));
      await rig.deploy("", 0, env("first"));
    }
    const lines = ["secret ls -q", "stack cat shop", "stack ls --format {{.Release}}"];
    const withoutState = async (line: string) => (await rig.swarm(line)).replace(/ \(.*\)$/m, "");
    const stored = () => Promise.all(lines.map(withoutState));
    const [[spec], before] = [await rig.specs(), await stored()];
    rig.project(SHOP.replace("web:1", "web:2"));
    await rig.compose("up -d --pull never --no-recreate --scale web=0", 0, env("second"));
    assert.deepEqual(await rig.specs(), [{ ...spec, Mode: { Replicated: { Replicas: 0 } } }]);
    assert.deepEqual(await stored(), before);
  });

  it("put no value of a secret or of .env into the output or the log", async () => {
    const file = (
      more: string,
      secret = "",
    ) => `  web: { image: "web:1", environment: ["PW=\${PW}"], env_file: .env, secrets: [a, b], ${more} }
secrets: { a: { environment: KEY }, b: { file: key, ${secret} } }`;
    let printed = "";
    const attempt = async (env: string, services: string, ending: number) => {
      rig.write("shop/.env", `KEY=hidden-key\n${env}\n`);
      rig.project(services);
      printed += await rig.deploy("--dry-run", ending);
      printed += await rig.deploy("", ending);
    };
    rig.write("shop/key", "hidden-file");
    await rig.swarm("service create -d --no-resolve-image --name other -p 81:80 other:1");
    await attempt("PW=hidden-1", file(""), 0);
    await attempt("PW=hidden-2", file(""), 0);
    await attempt("PW=a$hidden", file(""), 0);
    for (const env of ["PW=a${hidden", "PW=a${hidden!}", 'PW="hidden', "PW=1\nhidden value"])
      await attempt(env, file(""), 1);
    for (const more of ['ports: ["81:80"]', "deploy: { placement: { constraints: [x] } }"])
      await attempt("PW=hidden-3", file(more), 1);
    await attempt("PW=hidden-3", file("", 'name: "no name"'), 1);
    rig.write("shop/key", "hidden-file".repeat(100_000));
    await attempt("PW=hidden-3", file(""), 1);
    assert.match(logged, /request refused/);
    assert.doesNotMatch(printed + logged, /hidden|aGlkZGVu/);
  });

  it("refuse in a dry run with --no-recreate the scaling that the real run refuses", async () => {
    rig.project(
      '  db: { image: "postgres:17", volumes: ["rows:/var/lib/postgresql/data"] }\nvolumes: { rows: }',
    );
    await rig.deploy();
    rig.project(
      '  new: { image: "new:1" }\n  db: { image: "postgres:17", volumes: ["rows:/var/lib/postgresql/data"] }\nvolumes: { rows: }',
    );
    const line = "up -d --pull never --no-recreate --scale db=5";
    assert.equal(await rig.compose(`${line} --dry-run`, 1), await rig.compose(line, 1));
    assert.equal(await rig.names(), "db");
  });

  it("need the list of volumes if the folder has data", async () => {
    rig.write("shop/data/rows", "1");
    rig.project('  web: { image: "web:1", volumes: ["./data:/data"] }');
    await rig.deploy("--dry-run");
    rig.cluster.volumes = undefined;
    await rig.deploy("--dry-run", 1);
  });

  it("carry more files than another request has room for", async () => {
    for (let at = 0; at < 60; at++)
      rig.write(`shop/site/${at}`, randomBytes(300_000).toString("base64"));
    rig.project('  web: { image: "web:1", volumes: ["./site:/site:ro"] }');
    const { control } = rig.cluster;
    const check = control.getStackOutcome.bind(control);
    const sizes: number[] = [];
    const getStackOutcome: typeof check = (request, call) => {
      sizes.push(codec("UpdateStackRequest").encode(request).length);
      return check(request, call);
    };
    Object.assign(control, { getStackOutcome });
    await rig.deploy();
    assert(sizes.length > 0 && Math.max(...sizes) < MESSAGE_BYTES_MAX, "a follower can send them");
    const [spec] = await rig.specs();
    assert.equal(spec?.TaskTemplate.ContainerSpec?.Secrets?.length, 60);
  });

  it("name the upgrade that an older manager needs", async () => {
    rig.project(SHOP);
    const connect: World["connect"] = async (...args) => {
      const api = await openApi(...args);
      const request = async <T>(call: Call): Promise<T> => {
        if (call.method === "POST") throw refused(400, '{"message":"Files is required"}');
        if (call.path.endsWith("/rollouts")) throw refused(404, '{"message":"page not found"}');
        return api.request<T>(call);
      };
      return { ...api, request };
    };
    const asOld = { env: { KEY: "k" }, connect };
    for (const flags of ["", "--dry-run"])
      assert.match(
        await rig.deploy(flags, { reason: "unsupported-release" }, asOld),
        /swarm upgrade/,
      );
    await rig.swarm("stack rollback shop", { reason: "unsupported-release" }, asOld);
  });
});
