import assert from "node:assert/strict";
import { systemClock, type Clock } from "../../lib/clock.ts";
import { revisionRows } from "../../cli/render/revision-rows.ts";
import { changeText, specChanges } from "../../contract/views/spec-changes.ts";
import { FakeDockerApi } from "../fakes/docker-api.ts";
import { runSwarm, words } from "./harness.ts";
import { fillSwarm, NOW, service } from "./objects.ts";

const CLOCK: Clock = { ...systemClock, now: () => NOW };
const revision = (Revision: number, Image: string, Person: string, Current = false) => ({
  Revision,
  Time: new Date(NOW - 3_600_000 * (9 - Revision)).toISOString(),
  Person,
  NodeID: "n1",
  Verb: Person && "POST /services/web/update",
  Current,
  Spec: { Name: "web", TaskTemplate: { ContainerSpec: { Image } } },
});

describe("service history", () => {
  let api: FakeDockerApi;
  let rollback: string | undefined;
  beforeEach(async () => {
    api = await FakeDockerApi.open();
    fillSwarm(api);
    api.objects.services.push(service("s1", "web", 1));
    rollback = undefined;
    api.script(({ path, query }) => {
      if (path.endsWith("/update")) rollback = query["rollback"];
      if (path !== "/skep/v1/services/web/history") return undefined;
      const Revisions = [revision(1, "web:1", ""), revision(2, "web:2", "zoë", true)];
      return { json: { Revisions } };
    });
  });
  afterEach(() => api.close());

  const run = (line: string) => runSwarm(words(`service ${line}`), api, { clock: CLOCK });

  it("shows what each revision changed, and which one is current", async () => {
    const { out } = await run("history web");
    assert.deepEqual(
      out.split("\n").map((line) => line.trimEnd()),
      [
        "REVISION   WHEN          WHO       CHANGES",
        "1          8 hours ago             created",
        "2 *        7 hours ago   zoë       Image web:1 → web:2",
        "",
      ],
    );
  });

  it("supports rollback by revision number", async () => {
    assert.equal((await run("rollback -d --to 1 web")).status, 0);
    assert.equal(rollback, "1");
    const { status, err } = await run("rollback -d --to 0 web");
    assert.deepEqual([status, rollback], [1, "1"]);
    assert.match(err, /numbered from 1:/);
  });

  it("names mounts by their targets, and configs by their names", () => {
    const spec = (Image: string, ConfigName: string, Source: string) => ({
      ...revision(1, Image, ""),
      Spec: {
        Name: "web",
        TaskTemplate: {
          ContainerSpec: {
            Image,
            Configs: [
              {
                ConfigID: `id-${ConfigName}`,
                ConfigName,
                File: { Name: "/app.conf", UID: "0", GID: "0", Mode: 0o444 },
              },
            ],
            Mounts: [{ Type: "volume", Source, Target: "/data" }],
          },
        },
      },
    });
    const revisions = [spec("web", "v1", "old"), spec("web", "v2", "new")];
    const [, row] = revisionRows(revisions, new Map(), NOW);
    assert.equal(row?.["Changes"], "Configs./app.conf v1 → v2, Mounts./data.Source old → new");
  });

  it("shows durations with their units, and other numbers as they are", () => {
    const spec = (seconds: number, StopGracePeriod?: number) => ({
      ...revision(1, "web", ""),
      Spec: {
        Name: "web",
        Labels: { StopGracePeriod: `${seconds}` },
        TaskTemplate: {
          ContainerSpec: {
            StopGracePeriod,
            Healthcheck: { Interval: seconds * 1e9, Retries: seconds },
          },
        },
        UpdateConfig: { Parallelism: 1, MaxFailureRatio: 0, Delay: seconds * 1e9 },
      },
    });
    const [, row] = revisionRows([spec(5), spec(90, 250e6)], new Map(), NOW);
    assert.deepEqual(String(row?.["Changes"]).split(", "), [
      "Labels.StopGracePeriod 5 → 90",
      "Healthcheck.Interval 5s → 1m30s",
      "Healthcheck.Retries 5 → 90",
      "StopGracePeriod 250ms",
      "UpdateConfig.Delay 5s → 1m30s",
    ]);
  });

  it("has the same units in the changes of a plan, whose fields keep nanoseconds", () => {
    const changes = specChanges(
      { UpdateConfig: { Delay: 5e9, Monitor: null }, RollbackConfig: { Delay: 60e9 } },
      { UpdateConfig: { Delay: 0, Monitor: 1e9 } },
    );
    assert.equal(changes[0]?.Before, "5000000000");
    assert.deepEqual(changes.map(changeText), [
      "UpdateConfig.Delay 5s → 0s",
      "UpdateConfig.Monitor null → 1s",
      "RollbackConfig.Delay no longer 1m0s",
    ]);
  });

  it("summarises differences without the values of variables", () => {
    const before = {
      Labels: { a: "1" },
      TaskTemplate: { ContainerSpec: { Env: ["PW=old", "X=1"], User: "me" } },
      Mode: { Replicated: { Replicas: 1 } },
    };
    const after = {
      Labels: { a: "1", b: "2" },
      TaskTemplate: { ContainerSpec: { Env: ["PW=new", "X=1"], Mounts: [{ Target: "/d" }] } },
      Mode: { Replicated: { Replicas: 2 } },
    };
    assert.deepEqual(specChanges(before, after).map(changeText), [
      "Labels.b 2",
      "Env PW",
      "User no longer me",
      'Mounts +{"Target":"/d"}',
      "Replicated.Replicas 1 → 2",
    ]);
  });
});
