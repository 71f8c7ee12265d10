import assert from "node:assert/strict";
import { send, type Api } from "../../../client/api.ts";
import { issued } from "../../../manager/sites/renewal.ts";
import { hostsOf, proxyOf } from "../../../manager/sites/site-lookup.ts";
import { make } from "../../../proto/codec.ts";
import type { SiteCertificate } from "../../../proto/generated.ts";
import { systemClock } from "../../../lib/clock.ts";
import { serverCertificate } from "../../fakes/certificates.ts";
import { eventually } from "../../fakes/eventually.ts";
import { until } from "../../system/until.ts";
import { openReleaseRig, type ReleaseRig } from "../release-rig.ts";
import { assertMentions, errorWith } from "../../assert-error.ts";

const DIRECTORY = "https://ca.test";

describe("swarm proxy renew", function () {
  this.timeout(30_000);
  let rig: ReleaseRig;
  let red: Api;
  const record = (name = "red.test") => rig.cluster.store.view.siteCertificate.get(name);
  const renew = (api: Api, ...Names: readonly string[]) =>
    send(api, "POST /skep/v1/renewals", { body: { Names } });

  /** The rig has no leader that orders, so the tests write what that would. */
  const note = (change: (old: SiteCertificate) => SiteCertificate) =>
    rig.cluster.store.update((tx) => {
      const old = record();
      if (old) tx.update("siteCertificate", change(old));
      else tx.create("siteCertificate", change(make("SiteCertificate", { id: "red.test" })));
    });
  async function issue(): Promise<void> {
    const fresh = { ...(await serverCertificate("red.test")), issuer: DIRECTORY };
    await note((old) =>
      issued(old, { ...fresh, renewalsDone: old.renewalsAsked }, systemClock.now()),
    );
  }

  beforeEach(async () => {
    rig = await openReleaseRig();
    await rig.swarm(`proxy enable -d --image caddy:2 --acme-directory ${DIRECTORY}`);
    for (const team of ["red", "blue"]) {
      await rig.swarm(`team update ${team} --domain ${team}.test`);
      const Labels = { "skep.https": `${team}.test:80`, "skep.team": team };
      const body = { Name: team, Labels, TaskTemplate: { ContainerSpec: { Image: "web:1" } } };
      await send(rig.admin, "POST /services/create", { body });
    }
    red = await rig.as("operator", "red");
    await issue();
  });
  afterEach(() => rig.close());

  it("waits until the proxies serve the new certificate", async () => {
    const command = rig.swarm("proxy renew Red.test");
    await eventually("it has asked", () => record()!.renewalsAsked === 1);
    await issue();
    assert.equal((await send(red, "GET /skep/v1/renewals"))[0]!.State, "pending");
    await rig.cluster.store.update((tx) => {
      const proxy = proxyOf(tx.view)!;
      const served = Object.fromEntries(hostsOf(tx.view, proxy).map((h) => [h.name, h.digest]));
      tx.update("proxy", { ...proxy, status: make("ProxyStatus", { served }) });
    });
    assert.match(await command, /^red.test has a new certificate, until \d{4}-\d\d-\d\d$/m);
  });

  it("fails with the cause, and not with that of an earlier attempt", async () => {
    await note((old) => ({ ...old, error: "earlier" }));
    const command = rig.swarm("proxy renew red.test", 1);
    await eventually("it has asked", () => record()!.renewalsAsked === 1);
    assert.equal((await send(red, "GET /skep/v1/renewals"))[0]!.State, "pending");
    await note((old) => ({ ...old, renewalsFailed: 1, error: "CAA forbids it" }));
    assert.match(await command, /red.test: .* CAA forbids it\nThe swarm keeps trying/);
  });

  it("leaves the authority's error in the list, although an address of the name is silent", async () => {
    await until("a proxy runs", async () => !(await rig.swarm("proxy ls")).includes("no proxy"));
    const reach = make("SiteProblem", { code: "site-port-closed", text: "one is silent" });
    await note((old) => ({ ...old, reach, error: "CAA forbids it" }));
    assertMentions(await rig.swarm("proxy ls"), "one is silent", "CAA forbids it");
  });

  it("lets a team's operators renew and see only the team's names", async () => {
    await assert.rejects(
      renew(red, "red.test", "blue.test"),
      errorWith({ code: "not-found", mentions: ["team red", "blue.test"] }),
    );
    await assert.rejects(renew(await rig.as("viewer", "red")), { code: "denied" });
    assert.deepEqual([record()!.renewalsAsked, record("blue.test")], [0, undefined]);
    assert.deepEqual((await renew(red)).Names, ["red.test"]);
    assert.deepEqual((await renew(rig.admin)).Names, ["blue.test", "red.test"]);
    assert.equal(record()!.renewalsAsked, 1, "a repeated request waits for the same order");
    assert.deepEqual(
      (await send(red, "GET /skep/v1/renewals")).map(({ Name }) => Name),
      ["red.test"],
    );
  });

  it("keeps a team, but no admin, from ordering often or during a back-off", async () => {
    for (let count = 1; count < 3; count++) {
      await renew(red);
      await issue();
    }
    await assert.rejects(renew(red), /3 certificates a week .* as an admin/);
    await note((old) => ({ ...old, error: "no", retryAtMs: systemClock.now() + 3_600_000 }));
    await assert.rejects(
      renew(red),
      errorWith({
        reason: "retry-pending",
        name: "red.test",
        mentions: ["swarm proxy renew red.test"],
      }),
    );
    await renew(rig.admin, "red.test");
    assert.equal(record()!.renewalsAsked, 3);
  });

  it("refuses a certificate of the user's own, and says that it leaves it out of all", async () => {
    const { chain, key } = await serverCertificate("own.test");
    rig.write("/tls", chain + key);
    await rig.swarm("secret create tls /tls");
    await rig.swarm(
      "service create -d --name own --secret tls --https own.test:80 --label skep.https.certificate=tls web:1",
    );
    const reason = /own.test has a certificate of your own/;
    assert.match(await rig.swarm("proxy renew red.test own.test", 1), reason);
    assert.equal(record()!.renewalsAsked, 0);
    assert.match(await rig.swarm("proxy renew -d"), reason);
    assert.deepEqual([record()!.renewalsAsked, record("own.test")], [1, undefined]);
  });
});
