import assert from "node:assert/strict";
import { readService } from "../../client/calls/services.ts";
import { containerSpecs, hooksIn } from "../../contract/views/containers.ts";
import { containersIn } from "../../contract/api/extra-containers.ts";
import { splitWords } from "../../lib/words.ts";
import { openTeamCluster, type TeamCluster } from "../api/team-cluster.ts";
import { assertMentions } from "../assert-error.ts";
import { runSwarm } from "./harness.ts";

const SHOP = `services:
  web:
    image: web
    deploy: { replicas: 0 }
    pre_start: [{ command: migrate up, environment: { TOKEN: hidden1 }, secrets: [pw], volumes: [] }]
    post_start: [{ command: warm, environment: { TOKEN: hidden1 } }]
  proxy:
    image: proxy
    network_mode: service:web
    environment: { TOKEN: hidden1, B: "secret://pw", A: "secret://pw" }
    volumes: ["cache:/cache", /sockets]
    mem_reservation: 16m
    healthcheck: { test: "true" }
    logging: { driver: local }
    pre_stop: [{ command: quit, privileged: true }]
secrets: { pw: { content: hidden1 } }
volumes: { cache: }
`;

describe("sidecars, init steps and hooks in commands", () => {
  let rig: TeamCluster;

  before(async () => (rig = await openTeamCluster()));
  after(() => rig.close());

  async function swarm(line: string, file = "", isRefused = false): Promise<string> {
    const env = { SWARM_HOST: rig.cluster.server.addresses[0]! };
    const { status, out, err } = await runSwarm(splitWords(line), undefined, {
      env,
      files: { file },
    });
    assert.equal(status !== 0, isRefused, out + err);
    return out + err;
  }

  const DEPLOY = "stack deploy -d -c file --resolve-image never --allow-privileged";
  const specOf = async (name: string) => (await readService(rig.admin, name)).Spec;

  it("are planned without the values of variables, and deployed once", async () => {
    const first = await swarm(`${DEPLOY} --plan a`, SHOP);
    assert.match(first, /PreStart\.1 \(once\) migrate up\n +Sidecars\.proxy proxy:latest/);
    assert.match(first, /gains access to its nodes: privileged hook PreStop\.1 \(proxy\)/);
    await swarm(`${DEPLOY} a`, SHOP);
    assert.doesNotMatch(await swarm(`${DEPLOY} --plan a`, SHOP), /a_web/);
    const next = SHOP.replaceAll("hidden1", "hidden2");
    const plan = await swarm(`${DEPLOY} --plan a`, next);
    for (const line of [
      "PostStart.1.Env TOKEN",
      "PreStart.1.Env TOKEN",
      "Sidecars.proxy.Env TOKEN",
      "Sidecars.proxy.Secrets.pw a_pw → a_pw.2",
    ])
      assert.ok(plan.includes(`${line}\n`), plan);
    await swarm(`${DEPLOY} a`, next);
    assert.doesNotMatch(
      first + plan + (await swarm("service history a_web")),
      /hidden|TaskTemplate/,
    );
    const pretty = await swarm("service inspect --pretty a_web");
    assert.match(pretty, /Runs: once for the service.*Sidecar:\n Name: proxy.*Command: quit/s);
    assert.doesNotMatch(pretty, /TaskTemplate/);
  });

  it("replace the service that becomes a sidecar, unless it has local volumes", async () => {
    const apart = SHOP.replace("network_mode: service:web", "deploy: { replicas: 0 }");
    await swarm(`${DEPLOY} b`, apart);
    assert.match(
      await swarm(`${DEPLOY} --prune b`, SHOP, true),
      /local volumes \(b_cache\).*swarm service rm b_proxy/,
    );
    const stateless = SHOP.replace('"cache:/cache", ', "");
    assert.match(
      await swarm(`${DEPLOY} --plan b`, stateless),
      /- service b_proxy.*b_proxy becomes a sidecar/s,
    );
    assert.match(await swarm(`${DEPLOY} b`, stateless), /b_proxy becomes a sidecar/);
    await assert.rejects(specOf("b_proxy"), { code: "not-found" });
  });

  it("are created, changed and removed by flags", async () => {
    await swarm("secret create old file", "1");
    await swarm("secret create new file", "2");
    await swarm(`service create -d --no-resolve-image --name c --replicas 0 --pre-start 'migrate --to=a,b' --pre-start image=tool,per-replica
      --sidecar 'name=log,image=log:1,command=tail -F /l/a,"env=A=1,2",volume=/l:ro,secret=old:pw,secret-env=PW=pw,reserve-memory=16M'
      --post-start command=warm,user=root --pre-stop 'sleep 5' web`);
    const update = (flags: string, isRefused = false) =>
      swarm(`service update -d --no-resolve-image ${flags} c`, "", isRefused);
    await update(
      "--sidecar-add name=log,image=log:2 --secret-rm old --secret-add source=new,target=pw",
    );
    const spec = await specOf("c");
    const [main, step, , log] = containerSpecs(spec);
    assert.deepEqual([main?.Secrets, step?.Args], [undefined, ["migrate", "--to=a,b"]]);
    assert.deepEqual(
      [
        log?.Image,
        log?.Args,
        log?.Env,
        log?.Mounts,
        log?.Secrets?.map(({ SecretName }) => SecretName),
      ],
      [
        "log:2",
        ["tail", "-F", "/l/a"],
        ["A=1,2"],
        [{ Type: "volume", Target: "/l", ReadOnly: true }],
        ["new"],
      ],
    );
    assert.equal(containersIn(spec).get("pre-start-2")?.PerReplica, true);
    assert.equal(
      containersIn(spec).get("log")?.TaskTemplate.Resources?.Reservations?.MemoryBytes,
      16 << 20,
    );
    assert.deepEqual(
      hooksIn(spec).map(([, { command, user }]) => [...command, user]),
      [
        ["warm", "root"],
        ["sleep", "5", ""],
      ],
    );
    assert.match(await update("--sidecar-add name=lgo,env=A=1", true), /lgo needs an image/);
    assert.match(await update("--pre-stop image=a", true), /unknown field 'image'/);
    assertMentions(await update("--sidecar-rm lgo"), "--sidecar-rm lgo: ", "log");
    await update("--sidecar-rm log --pre-start '' --post-start '' --pre-stop ''");
    assert.deepEqual((await specOf("c")).Labels, {});
  });

  it("take the options of a sidecar from its labels or fields, and refuse them elsewhere", async () => {
    const labels = "{ skep.sidecar.essential: false, skep.sidecar.stop: before }";
    const file = `services:
  web: { image: web, deploy: { replicas: 0 } }
  log: { image: log, network_mode: "service:web", deploy: { labels: ${labels} } }`;
    const options = async () => containersIn(await specOf("d_web")).get("log")?.Labels;
    await swarm(`${DEPLOY} d`, file);
    assert.deepEqual(await options(), {
      "skep.sidecar.essential": "false",
      "skep.sidecar.stop": "before",
    });
    assert.doesNotMatch(await swarm(`${DEPLOY} --plan d`, file), /d_web/);
    const update = (flags: string, isRefused = false) =>
      swarm(`service update -d --no-resolve-image ${flags} d_web`, "", isRefused);
    await update("--sidecar-add name=log,stop=auto,essential");
    assert.deepEqual(await options(), { "skep.sidecar.essential": "true" });
    assert.match(await update("--sidecar-add name=log,stop=last", true), /auto, before, after/);
    assert.match(await update("--label-add skep.sidecar.stop=after", true), /of a sidecar/);
    assert.match(await update("--label-add skep.sidecar.essential=false", true), /of a sidecar/);
  });

  it("are not planned again for the spaces between a probe's headers", async () => {
    const file = `services:
  web:
    image: web
    deploy: { replicas: 0, labels: { skep.ready: "http:80/", skep.ready.headers: "Host: a, B: c" } }`;
    await swarm(`${DEPLOY} e`, file);
    assert.doesNotMatch(await swarm(`${DEPLOY} --plan e`, file), /e_web/);
  });
});
