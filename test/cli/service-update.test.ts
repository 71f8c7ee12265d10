import assert from "node:assert/strict";
import { FakeDockerApi, type Json } from "../fakes/docker-api.ts";
import { assertMentions } from "../assert-error.ts";
import { runSwarm, words, assertEnding } from "./harness.ts";
import { fillSwarm } from "./objects.ts";
import { readGolden, recordedRequests, withoutDefaultMonitor } from "./recorded-requests.ts";
import { withoutBlanks } from "./without-blanks.ts";

/** The service that is updated. */
const BASE = readGolden<Json>("service-update-base.json");
const GOLDEN = recordedRequests("service-update.json", {
  query: { registryAuthFrom: "spec", version: "42" },
  body: BASE["Spec"] as Json,
});

/** Docker ignores these flags here. Skep refuses the first and applies the second. */
const IGNORED_BY_DOCKER = new Set(["--max-concurrent 3", "--log-opt a=b"]);

/** Docker sorts these lists. Their order has no meaning. */
function sorted(body: Json): unknown {
  const text = JSON.stringify(body, (key, value: unknown) =>
    ["Constraints", "Mounts", "Env"].includes(key) && Array.isArray(value)
      ? value.toSorted((a, b) => JSON.stringify(a).localeCompare(JSON.stringify(b)))
      : value,
  );
  return withoutBlanks(JSON.parse(text));
}

describe("swarm service update", () => {
  let api: FakeDockerApi;
  beforeEach(async () => {
    api = await FakeDockerApi.open();
    fillSwarm(api);
    const stamps = { Version: { Index: 3 }, CreatedAt: "", UpdatedAt: "" };
    api.objects.networks.push({ Id: "net2net2net2net2net2net2n", Name: "back", Scope: "swarm" });
    api.objects.secrets.push({ ID: "sec2sec2sec2sec2sec2sec2s", ...stamps, Spec: { Name: "pw2" } });
    api.objects.configs.push({
      ID: "con2con2con2con2con2con2c",
      ...stamps,
      Spec: { Name: "conf2" },
    });
    api.objects.services.push(structuredClone(BASE));
  });
  afterEach(() => api.close());

  for (const { args, query, body } of GOLDEN.filter((c) => !IGNORED_BY_DOCKER.has(c.args)))
    it(`sends the same request as docker: ${args}`, async () => {
      const run = await runSwarm(["service", "update", "-d", ...words(args), "web"], api);
      assert.equal(run.status, 0, run.err);
      assert.equal(run.out, "web\n");
      const sent = api.received("POST", "/services/")[0];
      assert.deepEqual(sent?.query, query);
      assert.deepEqual(
        sorted(sent?.body as Json),
        sorted(withoutDefaultMonitor(body, args, BASE["Spec"] as Json)),
      );
    });

  it("changes swap and swappiness, and leaves them otherwise", async () => {
    interface Sent {
      readonly TaskTemplate: { readonly Resources: Json };
    }
    const service = structuredClone(BASE) as { Spec: { TaskTemplate: { Resources: Json } } };
    Object.assign(service.Spec.TaskTemplate.Resources, { SwapBytes: 5, MemorySwappiness: 7 });
    api.objects.services.splice(0, Infinity, service as unknown as Json);
    const update = async (...flags: readonly string[]): Promise<readonly unknown[]> => {
      const run = await runSwarm(["service", "update", "-d", ...flags, "web"], api);
      assert.equal(run.status, 0, run.err);
      const sent = api.received("POST", "/services/").at(-1)?.body as Sent | undefined;
      const { SwapBytes, MemorySwappiness } = sent?.TaskTemplate.Resources ?? {};
      return [SwapBytes, MemorySwappiness];
    };
    assert.deepEqual(await update("--env-add", "A=1"), [5, 7]);
    assert.deepEqual(await update("--memory-swap", "-1"), [-1, 7]);
  });

  describe("removal flags", () => {
    const [secret] = (BASE as { Spec: { TaskTemplate: { ContainerSpec: { Secrets: Json[] } } } })
      .Spec.TaskTemplate.ContainerSpec.Secrets as [{ SecretID: string; SecretName: string }];
    const update = (...flags: readonly string[]) =>
      runSwarm(["service", "update", "-d", ...flags, "web"], api);
    const container = (): Json => {
      const body = api.received("POST", "/services/")[0]?.body as { TaskTemplate: Json };
      return body.TaskTemplate["ContainerSpec"] as Json;
    };

    it("accept a secret's name or id", async () => {
      for (const text of [secret.SecretName, secret.SecretID]) {
        const run = await update("--secret-rm", text);
        assert.equal(run.status, 0, run.err);
        assert.ok(!JSON.stringify(container()["Secrets"] ?? []).includes(secret.SecretID));
        api.requests.length = 0;
        api.objects.services.splice(0, Infinity, structuredClone(BASE));
      }
    });

    it("reject an unknown secret or config, and change nothing", async () => {
      for (const kind of ["secret", "config"]) {
        const run = await update(`--${kind}-rm`, "no-such", "--env-add", "A=1");
        assert.equal(run.status, 1);
        assert.match(run.err, new RegExp(`no such ${kind}: no-such`));
        assert.deepEqual(api.received("POST", "/services/"), []);
      }
    });

    it("warn and continue if the service does not use the secret", async () => {
      api.objects.secrets.push({ ID: "other1", Spec: { Name: "other" } });
      const run = await update("--secret-rm", "other");
      assert.equal(run.status, 0, run.err);
      assert.ok(run.err.startsWith("--secret-rm other: nothing was removed, the service has "));
      assert.ok(JSON.stringify(container()["Secrets"]).includes(secret.SecretID));
    });

    it("warn when there is nothing to remove", async () => {
      const run = await update("--env-rm", "NO_SUCH", "--label-rm", "none", "--mount-rm", "/x");
      assert.equal(run.status, 0, run.err);
      assert.match(run.err, /^--env-rm NO_SUCH: /m);
      assert.match(run.err, /^--label-rm none: .*\n--mount-rm \/x: /m);
      const apart = await update("--network-rm", "back");
      assert.match(apart.err, /^--network-rm back: /);
    });

    it("ignore spaces around a constraint's operator", async () => {
      await update("--constraint-add", "node.role == manager");
      const run = await update("--constraint-rm", "node.role==manager");
      assert.equal(run.err, "");
      const [service] = api.objects.services;
      assert.ok(!JSON.stringify(service?.["Spec"]).includes("node.role == manager"));
    });
  });

  it("replaces settings without a Docker field, and removes them with an empty value", async () => {
    const [service] = api.objects.services as [{ Spec: { Labels: Record<string, string> } }];
    service.Spec.Labels = {
      own: "",
      "skep.affinity": "db",
      "skep.schedule": "@daily",
      "skep.schedule.time-zone": "UTC",
      "skep.depends-on": "db",
      "skep.devices": "/dev/fuse",
      "skep.privileged": "true",
    };
    const flags = [
      "--device",
      "",
      "--privileged=false",
      "--affinity",
      "",
      "--schedule",
      "",
      "--depends-on",
      "cache:healthy",
    ];
    await runSwarm(["service", "update", "-d", ...flags, "web"], api);
    const sent = api.received("POST", "/services/")[0]?.body as { Labels: object };
    assert.deepEqual(sent.Labels, { own: "", "skep.depends-on": "cache:healthy" });
  });

  it("sends the steps, gates and deadline of releases as labels", async () => {
    const flags = [
      ["--update-steps", "10%, wait"],
      ["--update-gate-command", "test -f /ok"],
      ["--update-gate-metric", "http://monitoring.example < 1"],
      ["--update-deadline", "90m"],
    ];
    await runSwarm(["service", "update", "-d", ...flags.flat(), "web"], api);
    const sent = api.received("POST", "/services/")[0]?.body as { Labels: Record<string, string> };
    assert.deepEqual(
      Object.entries(sent.Labels).filter(([label]) => label.startsWith("skep.")),
      [
        ["skep.update.deadline", "1h30m0s"],
        ["skep.update.gate.command", "test -f /ok"],
        ["skep.update.gate.metric", "http://monitoring.example < 1"],
        ["skep.update.steps", "10%, wait"],
      ],
    );
  });

  it("sends load-balancing settings as labels", async () => {
    const flags = "--external-policy local --proxy-protocol v1 --session-affinity client-address";
    await runSwarm(words(`service update -d ${flags} web`), api);
    const sent = api.received("POST", "/services/")[0]?.body as { Labels: Record<string, string> };
    assert.equal(sent.Labels["skep.network.external-policy"], "local");
    assert.equal(sent.Labels["skep.network.proxy-protocol"], "v1");
    assert.equal(sent.Labels["skep.network.session-affinity"], "client-address");
    const wrong = await runSwarm(words("service update -d --proxy-protocol 2 web"), api);
    assertMentions(wrong.err, "--proxy-protocol", "none, v1, v2");
  });

  it("sends the autoscaling setting as a label, and removes it with an empty value", async () => {
    const sent = async (value: string): Promise<string | undefined> => {
      await runSwarm(["service", "update", "-d", "--autoscale", value, "web"], api);
      const { body } = api.received("POST", "/services/").at(-1) ?? {};
      return (body as { Labels: Record<string, string> }).Labels["skep.autoscale"];
    };
    assert.equal(await sent("min=2,max=20,cpu=70%"), "min=2,max=20,cpu=70%");
    assert.equal(await sent(""), undefined);
  });

  it("is followed by service ps, which says on standard error what a release waits for", async () => {
    const [service] = api.objects.services as [Json];
    const Message = "update waits at step 2 of 2: continue it with …";
    const Release = { Step: 2, Steps: 2, Phase: "wait" };
    service["UpdateStatus"] = { State: "paused", Message, Release };
    const run = await runSwarm(words("service ps web"), api);
    assert.deepEqual([run.status, run.err], [0, `web: ${Message}\n`]);
    assert.equal((await runSwarm(words("service ps -q web"), api)).err, "");
  });

  it("continues, pauses and aborts the running update, and changes nothing else with it", async () => {
    api.script(({ method }) => (method === "POST" ? { json: {} } : undefined));
    for (const action of ["continue", "pause", "abort"]) {
      const run = await runSwarm(["service", "update", "-d", `--${action}`, "web"], api);
      assert.deepEqual([run.status, run.out], [0, "web\n"], run.err);
      assert.equal(api.received("POST", `/skep/v1/services/`).at(-1)?.path.endsWith(action), true);
    }
    const mixed = await runSwarm(words("service update --continue --image nginx:2 web"), api);
    assertEnding(mixed, { reason: "conflicting-options", field: "--continue" });
    assert.equal(api.received("POST", "/").length, 3);
  });

  it("keeps fields it does not know", async () => {
    const [service] = api.objects.services as [{ Spec: Json }];
    service.Spec["Later"] = { x: 1 };
    await runSwarm(words("service update -d --label-add z=1 web"), api);
    const sent = api.received("POST", "/services/")[0]?.body as Json;
    assert.deepEqual(sent["Later"], { x: 1 });
  });

  it("retries after a concurrent update", async () => {
    let refusals = 2;
    api.script(({ method }) =>
      method === "POST" && refusals-- > 0
        ? { status: 500, json: { message: "update out of sequence" } }
        : undefined,
    );
    const run = await runSwarm(words("service update -d --force web"), api);
    assert.equal(run.status, 0, run.err);
    assert.equal(api.received("GET", "/services/web").length, 3, "read again before each try");
  });

  it("reports repeated version conflicts, and the next step", async () => {
    api.script(({ method }) =>
      method === "POST"
        ? {
            status: 500,
            json: { message: "rpc error: code = Unknown desc = update out of sequence" },
          }
        : undefined,
    );
    const run = await runSwarm(words("service update -d --force web"), api);
    assert.equal(run.status, 1);
    assert.equal(
      run.err,
      "swarm: update out of sequence: it was changed by someone else meanwhile. Try again\n",
    );
  });

  const refused: readonly (readonly [string, RegExp])[] = [
    ["--max-concurrent 3 web", /--max-concurrent can only be used with replicated-job/],
    ["--cap-add NET_RAW --cap-drop NET_RAW web", /CAP_NET_RAW cannot be both added and dropped/],
    ["--secret-add nope web", /no such secret: nope/],
    ["--replicas 2 nope", /no such service: nope/],
  ];
  for (const [args, message] of refused)
    it(`refuses: ${args}`, async () => {
      const run = await runSwarm(["service", "update", ...words(args)], api);
      assert.equal(run.status, 1);
      assert.match(run.err, message);
      assert.equal(api.received("POST", "/services/").length, 0);
    });

  it("rolls back on request", async () => {
    for (const line of ["service update -d --rollback web", "service rollback -d web"]) {
      api.requests.length = 0;
      const run = await runSwarm(words(line), api);
      assert.equal(run.status, 0, run.err);
      const query = api.received("POST", "/services/")[0]?.query;
      assert.equal(query?.["rollback"], "previous");
    }
  });
});
