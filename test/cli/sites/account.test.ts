import assert from "node:assert/strict";
import { send } from "../../../client/api.ts";
import { openAuthority } from "../../../manager/sites/acme.ts";
import { proxyOf } from "../../../manager/sites/site-lookup.ts";
import { redactProxy } from "../../../manager/control/redact.ts";
import { openFakeAuthority, type FakeAuthority } from "../../manager/sites/fake-authority.ts";
import { openReleaseRig, type ReleaseRig } from "../release-rig.ts";

const KEY = "c2VjcmV0-_tleQ==";

describe("the account of swarm proxy enable", function () {
  this.timeout(30_000);
  let rig: ReleaseRig;
  let ca: FakeAuthority;
  const stored = () => proxyOf(rig.cluster.store.view)!;
  const enable = (flags: string, status = 0) => rig.swarm(`proxy enable ${flags}`, status);
  const bind = (id: string, status = 0) =>
    enable(`-d --acme-eab-id ${id} --acme-eab-key-file /key`, status);

  beforeEach(async () => {
    [rig, ca] = await Promise.all([openReleaseRig(), openFakeAuthority()]);
    rig.cluster.openAuthority = (proxy, signal) => {
      assert.equal(proxy.spec.acmeDirectory, ca.url);
      return openAuthority(proxy, signal);
    };
    rig.write("/ca", ca.root);
    rig.write("/key", `${KEY}\r\n`);
    await enable(`-d --image caddy:2 --acme-directory ${ca.url} --acme-ca /ca`);
  });
  afterEach(() => (ca.close(), rig.close()));

  it("fails with the authority's reason if it is refused, and warns if there is no answer", async () => {
    ca.answers["/newAccount"] = () => [400, { detail: "forbidden domain" }];
    assert.match(await enable("--email a@b.test", 1), /account is refused: forbidden domain\nNext/);
    ca.answers["/newAccount"] = () => [503, { detail: "maintenance" }];
    assert.match(await bind("k1"), /could not be checked: maintenance/);
  });

  it("keeps its binding while the directory stays, and never shows the key", async () => {
    await bind("k1");
    await enable("-d --skip-dns-check");
    assert.deepEqual({ ...stored().spec.binding }, { id: "k1", key: KEY });
    const shown = await send(rig.admin, "GET /skep/v1/proxy");
    assert.equal(shown.ACMEBindingID, "k1");
    assert.doesNotMatch(JSON.stringify([shown, redactProxy(stored())]), /c2VjcmV0|PRIVATE/);
    await enable("-d --own-ca");
    assert.equal(stored().spec.binding, null);
  });

  it("is another one for each binding, and the same again for an earlier binding", async () => {
    const keys = [stored().accountKey];
    for (const id of ["k1", "k2", "k1"]) {
      await bind(id);
      keys.push(stored().accountKey);
    }
    await enable("-d --acme-eab-id=");
    keys.push(stored().accountKey);
    assert.deepEqual(
      keys.map((key) => keys.indexOf(key)),
      [0, 1, 2, 1, 0],
    );
  });

  it("takes no binding that is incomplete, malformed or without an authority", async () => {
    assert.match(await enable("--acme-eab-id k1", 1), /need each other/);
    assert.match(await enable("--acme-eab-key-file /key", 1), /need each other/);
    assert.match(await bind("k1 --own-ca", 1), /needs the --acme-directory/);
    rig.write("/key", `key: ${KEY}`);
    const text = await bind("k1", 1);
    assert.match(text, /HMAC key alone/);
    assert.ok(!text.includes(KEY));
    assert.equal(stored().spec.binding, null);
  });
});
