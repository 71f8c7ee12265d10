import assert from "node:assert/strict";
import { FakeDockerApi } from "../fakes/docker-api.ts";
import { runSwarm, words } from "./harness.ts";
import { fillSwarm } from "./objects.ts";
import { readGolden, recordedRequests, withoutDefaultMonitor } from "./recorded-requests.ts";
import { withoutBlanks } from "./without-blanks.ts";

const GOLDEN = recordedRequests("service-create.json", {
  body: readGolden("service-create-base.json"),
});

const FILES = {
  "vars.env": "# note\nA=1\nB=two words\n\nHOME_LIKE\n",
  "latin1.env": Buffer.from("A=ü", "latin1"),
};

describe("swarm service create", () => {
  let api: FakeDockerApi;
  beforeEach(async () => {
    api = await FakeDockerApi.open();
    fillSwarm(api);
  });
  afterEach(() => api.close());

  for (const { args, body } of GOLDEN)
    it(`sends the same request as docker: ${args}`, async () => {
      const run = await runSwarm(["service", "create", "-d", ...words(args)], api, {
        files: FILES,
      });
      assert.equal(run.status, 0, run.err);
      const sent = api.received("POST", "/services/create")[0]?.body;
      assert.deepEqual(withoutBlanks(sent), withoutBlanks(withoutDefaultMonitor(body, args)));
    });

  it("starts a process without an image", async () => {
    const line = "service create -d --name p --runtime process -- sleep 60 --flag";
    const run = await runSwarm(words(line), api);
    assert.equal(run.status, 0, run.err);
    const sent = api.received("POST", "/services/create")[0]?.body as {
      Labels: object;
      TaskTemplate: { ContainerSpec: object };
    };
    assert.deepEqual(sent.Labels, { "skep.runtime": "process" });
    assert.deepEqual(sent.TaskTemplate.ContainerSpec, {
      Image: "process",
      Args: ["sleep", "60", "--flag"],
      Init: false,
    });
    assert.equal(run.err, "", "no registry is asked");
  });

  it("carries the name of an external scheduler as a label", async () => {
    await runSwarm(words("service create -d --scheduler gang nginx"), api);
    const sent = api.received("POST", "/services/create")[0]?.body as { Labels: object };
    assert.deepEqual(sent.Labels, { "skep.scheduler": "gang" });
  });

  it("sends settings without a Docker field as labels", async () => {
    const flags = [
      "--affinity=tier=db --affinity=cache --anti-affinity=noisy --depends-on=db:healthy",
      "--depends-on=init:completed --mode=replicated-job --schedule-concurrency=forbid",
      "--schedule-starting-deadline=90s --schedule-time-zone=Europe/Berlin",
    ];
    await runSwarm(
      [...words(`service create -d ${flags.join(" ")}`), "--schedule", "0 3 * * *", "job"],
      api,
    );
    const sent = api.received("POST", "/services/create")[0]?.body as { Labels: object };
    assert.deepEqual(sent.Labels, {
      "skep.affinity": "tier=db,cache",
      "skep.anti-affinity": "noisy",
      "skep.depends-on": "db:healthy,init:completed",
      "skep.schedule": "0 3 * * *",
      "skep.schedule.concurrency": "forbid",
      "skep.schedule.starting-deadline": "1m30s",
      "skep.schedule.time-zone": "Europe/Berlin",
    });
  });

  it("carries devices and privileges as labels", async () => {
    const flags = "--device /dev/fuse --device /dev/null:/dev/x --privileged";
    await runSwarm(words(`service create -d ${flags} nginx`), api);
    const sent = api.received("POST", "/services/create")[0]?.body as { Labels: object };
    const devices = "/dev/fuse,/dev/null:/dev/x";
    assert.deepEqual(sent.Labels, { "skep.devices": devices, "skep.privileged": "true" });
  });

  it("limits swap and sets the swappiness, as docker 29 does", async () => {
    const resources = async (flags: string): Promise<object> => {
      await runSwarm(words(`service create -d ${flags} nginx`), api);
      const sent = api.received("POST", "/services/create").at(-1)?.body as {
        TaskTemplate: { Resources: object };
      };
      return sent.TaskTemplate.Resources;
    };
    const none = await resources("");
    const swap = await resources("--memory-swap 32m --memory-swappiness 0");
    assert.deepEqual(swap, { ...none, SwapBytes: 32 << 20, MemorySwappiness: 0 });
    const unlimited = await resources("--memory-swap -1 --memory-swappiness=-1");
    assert.deepEqual(unlimited, { ...none, SwapBytes: -1, MemorySwappiness: -1 });
  });

  it("carries the placement strategy as a label", async () => {
    await runSwarm(words("service create -d --strategy binpack -l a=b nginx"), api);
    const sent = api.received("POST", "/services/create")[0]?.body as { Labels: object };
    assert.deepEqual(sent.Labels, { a: "b", "skep.strategy": "binpack" });
  });

  it("pins the image to the digest and platforms that the registry names", async () => {
    const digest = `sha256:${"b".repeat(64)}`;
    api.script(({ path }) =>
      path === "/distribution/nginx:latest/json"
        ? {
            json: {
              Descriptor: { digest },
              Platforms: [{ architecture: "amd64", os: "linux" }],
            },
          }
        : undefined,
    );
    await runSwarm(words("service create -d nginx"), api);
    const sent = api.received("POST", "/services/create")[0]?.body as {
      TaskTemplate: { ContainerSpec: { Image: string }; Placement: object };
    };
    assert.equal(sent.TaskTemplate.ContainerSpec.Image, `nginx:latest@${digest}`);
    assert.deepEqual(sent.TaskTemplate.Placement, {
      Platforms: [{ Architecture: "amd64", OS: "linux" }],
    });
  });

  const refused: readonly (readonly [string, number, RegExp])[] = [
    ["--bad nginx", 125, /unknown flag: --bad/],
    ["--replica 3 nginx", 125, /unknown flag: --replica. Did you mean --replicas\?/],
    ["--replicas x nginx", 125, /invalid argument "x" for "--replicas" flag: use a whole number/],
    ["--replicas", 125, /flag needs an argument: --replicas/],
    ["--replicas 3 --mode global nginx", 1, /--replicas can only be used with replicated/],
    ["--mode foo nginx", 125, /invalid argument "foo" for "--mode" flag: use one of replicated/],
    ["--limit-memory x nginx", 125, /"--limit-memory" flag: invalid size "x"/],
    ["--memory-swap -2 nginx", 125, /"--memory-swap" flag: invalid size "-2"/],
    ["--memory-swappiness x nginx", 125, /"--memory-swappiness" flag: use a whole number/],
    ["--limit-cpu x nginx", 125, /"--limit-cpu" flag: invalid number of CPUs/],
    ["-p foo nginx", 125, /"--publish" flag: use \[ADDRESS:\]PUBLISHED:TARGET/],
    ["-p target=x nginx", 125, /"--publish" flag: invalid port: x/],
    ["--mount foo nginx", 125, /"--mount" flag: invalid field 'foo'/],
    ["--mount type=bind,source=/a nginx", 125, /target is required/],
    ["--secret nope nginx", 1, /no such secret: nope\. "swarm secret ls"/],
    ["--config nope nginx", 1, /no such config: nope/],
    ["--network nope nginx", 1, /no such network: nope/],
    ["--max-concurrent 2 nginx", 1, /--max-concurrent can only be used with replicated-job/],
    ["--no-healthcheck --health-cmd x nginx", 1, /--no-healthcheck conflicts/],
    ["--env-file nope.env nginx", 1, /cannot read nope.env: no such file/],
    ["--env-file latin1.env nginx", 1, /latin1.env .* not valid UTF-8/],
    ["--update-delay 5s --mode global-job nginx", 1, /not supported for jobs/],
    ["--detach=foo nginx", 125, /invalid argument "foo" for "--detach" flag/],
    ["", 1, /requires at least 1 argument/],
    ["--runtime process", 1, /requires at least 1 argument/],
  ];
  for (const [args, status, message] of refused)
    it(`refuses: ${args || "no image"}`, async () => {
      const run = await runSwarm(["service", "create", ...words(args)], api, { files: FILES });
      assert.equal(run.status, status);
      assert.match(run.err, message);
      assert.equal(api.received("POST", "/services/create").length, 0);
    });
});
