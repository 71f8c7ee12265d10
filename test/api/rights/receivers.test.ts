import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { send, type Api } from "../../../client/api.ts";
import { systemClock } from "../../../lib/clock.ts";
import type { Notification } from "../../../contract/api/notify-types.ts";
import { silentLog } from "../../../lib/log.ts";
import { Notifier } from "../../../node/notify/notifier.ts";
import { make } from "../../../proto/codec.ts";
import { UpdateStatusState } from "../../../proto/generated.ts";
import { FakeWebhook } from "../../fakes/webhook.ts";
import { openTeamCluster, type TeamCluster } from "../team-cluster.ts";
import { errorWith } from "../../assert-error.ts";
import { serviceOf } from "./trials.ts";

describe("the receivers of teams", () => {
  let swarm: TeamCluster;
  let hook: FakeWebhook;
  let red: Api, blue: Api;
  const allow = (name: string, Address: string, Remove = false) =>
    send(swarm.admin, "POST /skep/v1/teams/:name/notify", { name, body: { Address, Remove } });
  const add = (api: Api, Name: string, URL = `http://${hook.host}/${Name}/hook`) =>
    send(api, "POST /skep/v1/receivers", { body: { Name, URL } });
  const names = async (api: Api) =>
    (await send(api, "GET /skep/v1/receivers")).map(({ Name }) => Name);

  before(async () => {
    swarm = await openTeamCluster();
    hook = await new FakeWebhook().listen();
    red = await swarm.as("operator", "red");
    blue = await swarm.as("operator", "blue");
    for (const team of ["red", "blue"]) await allow(team, `http://${hook.host}/${team}`);
    await add(red, "red");
    await add(blue, "blue");
    await add(swarm.admin, "all");
  });
  after(async () => {
    hook.close();
    await swarm.close();
  });

  it("must be at an allowed address, which is compared after parsing", async () => {
    await allow("red", "Chat.test:443");
    for (const url of [
      ...["blue/x", "redder", "red/../x", "red/%2e%2e/x", "red/..%2fx", "red/..;/x"].map(
        (path) => `http://${hook.host}/${path}`,
      ),
      "https://chat.test.other.test/",
      "https://chat.test@other.test/",
      "https://other.test/https://chat.test/",
      "https://chat.test:8443/",
      "http://chat.test/",
    ])
      await assert.rejects(
        add(red, "x", url),
        errorWith({ reason: "not-granted", mentions: ["swarm notify allow red"] }),
        url,
      );
    await add(red, "x", "HTTPS://ada@CHAT.test/a%2Fb?c");
    await allow("red", "https://chat.test/", true);
    assert.deepEqual(await names(red), ["red"]);
    await assert.rejects(allow("red", "chat.test", true), /lacks this address/);
    for (const address of [" ", "*.test", "a@chat.test", "chat.test/?a", "ftp://chat.test"])
      await assert.rejects(allow("red", address), /invalid/, address);
  });

  it("are all that a team can see, test and remove", async () => {
    assert.deepEqual(await names(blue), ["blue"]);
    const all = await send(swarm.admin, "GET /skep/v1/receivers");
    assert.deepEqual(
      all.map(({ Team }) => Team),
      ["red", "blue", undefined],
    );
    for (const id of ["red", "all", all[0]!.ID, all[2]!.ID.slice(0, 5)]) {
      await assert.rejects(send(blue, "POST /skep/v1/receivers/:id/test", { id }), /not found/);
      await assert.rejects(send(blue, "DELETE /skep/v1/receivers/:id", { id }), /not found/);
    }
    await send(blue, "POST /skep/v1/receivers/:id/test", { id: "blue" });
    assert.deepEqual(
      hook.requests.splice(0).map(({ path }) => path),
      ["/blue/hook"],
    );
    await add(blue, "x", `http://${hook.host}/blue/x`);
    await send(blue, "DELETE /skep/v1/receivers/:id", { id: "x" });
  });

  it("have no URL in the field of the admins' receivers", () => {
    assert.equal(swarm.cluster.store.view.receiver.resolve("red").url, "");
  });

  it("get only the findings about the team's own objects", async () => {
    const { store, server } = swarm.cluster;
    await send(red, "POST /services/create", { body: serviceOf("of-red") });
    await send(swarm.admin, "POST /services/create", { body: serviceOf("of-nobody") });
    await store.update((tx) => {
      const updateStatus = make("UpdateStatus", { state: UpdateStatusState.PAUSED });
      for (const one of tx.view.service.all()) tx.update("service", { ...one, updateStatus });
    });
    const dir = mkdtempSync(join(tmpdir(), "skep-notify-"));
    const raft = { status: () => ({ id: 1, members: [], leading: 1, leaderId: 1 }) };
    const manager = { store, raft };
    const notifier = new Notifier(join(dir, "notifications.json"), {
      clock: systemClock,
      log: silentLog,
      manager: () => manager,
      facts: (signal, team) => server.examiner.facts(team, signal),
    });
    for (let n = 0; n < 2; n++) await notifier.round(600_000, new AbortController().signal);
    rmSync(dir, { recursive: true });
    const subjects = (name: string): readonly string[] =>
      hook.requests
        .filter(({ path }) => path === `/${name}/hook`)
        .flatMap(({ body }) => (JSON.parse(body) as Notification).Findings)
        .map(({ Subject }) => Subject.Name);
    assert.deepEqual(new Set(subjects("red")), new Set(["of-red"]));
    assert.deepEqual(subjects("blue"), []);
    assert.ok(subjects("all").includes("of-red") && subjects("all").includes("of-nobody"));
  });

  it("are removed with their team", async () => {
    await send(swarm.admin, "DELETE /skep/v1/teams/:name", { name: "blue" });
    assert.deepEqual(await names(swarm.admin), ["red", "all"]);
  });
});
