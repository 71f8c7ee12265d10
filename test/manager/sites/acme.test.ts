import assert from "node:assert/strict";
import { createCsr } from "../../../ca/csr.ts";
import { askAdvice, openAuthority } from "../../../manager/sites/acme.ts";
import { BusyAuthority } from "../../../manager/sites/authority.ts";
import { make } from "../../../proto/codec.ts";
import type { AccountBinding } from "../../../proto/generated.ts";
import { openFakeAuthority, type FakeAuthority } from "./fake-authority.ts";

/** It has the serial number and the issuer's key identifier of the example in RFC 9773, appendix A. */
const CHAIN = `-----BEGIN CERTIFICATE-----
MIIBTDCB86ADAgECAgUAh2VDITAKBggqhkjOPQQDAjAMMQowCAYDVQQDDAFhMB4X
DTI3MDEwMzExMDI1MloXDTI3MDIwMjExMDI1MlowDDEKMAgGA1UEAwwBYTBZMBMG
ByqGSM49AgEGCCqGSM49AwEHA0IABNgymDZyws3lqai6cdzqmJOswGQEzduXZB++
NxuOcgEtryq1dMws1rgVGow47hLGh9k21cCzfzV+sY/VFWydRW6jQjBAMB8GA1Ud
IwQYMBaAFGmIW2uHRkBB4bN7hHugrizeAcjUMB0GA1UdDgQWBBQqj4UzyZIQeLlW
FMo95G8APBx+HDAKBggqhkjOPQQDAgNIADBFAiEA8oeiRf+L2T5IkFOzppuAfNLT
ywWmN33GRhqJzDr7yJUCIBvVuH/pDxscewXxFoYvQCG3ZN4jFJDESfvBZC1KlzfI
-----END CERTIFICATE-----
`;
const ID = "aYhba4dGQEHhs3uEe6CuLN4ByNQ.AIdlQyE";

describe("the ACME client", function () {
  this.timeout(20_000);
  let ca: FakeAuthority;
  const { signal } = new AbortController();
  const spec = (binding: AccountBinding | null = null) =>
    make("ProxySpec", { acmeDirectory: ca.url, acmeRoots: ca.root, binding });
  const open = async (binding?: AccountBinding) =>
    openAuthority(
      { ...make("Proxy", { accountKey: (await createCsr()).key }), spec: spec(binding) },
      signal,
    );
  const replaces = () => ca.payloadsOf("/newOrder").map((payload) => payload["replaces"]);

  beforeEach(async () => (ca = await openFakeAuthority()));
  afterEach(() => ca.close());

  it("asks for a certificate's window, without an account", async () => {
    const suggestedWindow = { start: "2030-01-02T04:00:00Z", end: "2030-01-03T04:00:00.5+00:00" };
    ca.answers[`/renewalInfo/${ID}`] = () => [
      200,
      { suggestedWindow, explanationURL: "https://ca.test/why" },
      { "Retry-After": "21600" },
    ];
    assert.deepEqual(await askAdvice(spec(), CHAIN, signal), {
      window: { startMs: Date.UTC(2030, 0, 2, 4), endMs: Date.UTC(2030, 0, 3, 4) + 500 },
      retryAfter: "21600",
      explanation: "https://ca.test/why",
    });
    assert.deepEqual(ca.payloadsOf("/newAccount"), []);
  });

  it("takes no window that is malformed or ends before it starts", async () => {
    const backwards = { suggestedWindow: { start: "2030-01-02", end: "2030-01-01" } };
    for (const body of [null, "text", { suggestedWindow: { start: "soon" } }, backwards]) {
      ca.answers[`/renewalInfo/${ID}`] = () => [200, body];
      await assert.rejects(askAdvice(spec(), CHAIN, signal), /no valid window/);
    }
  });

  it("neither asks an authority without ARI, nor tells it what an order replaces", async () => {
    delete ca.directory["renewalInfo"];
    assert.equal((await askAdvice(spec(), CHAIN, signal)).window, undefined);
    await (await open()).order("a.test", CHAIN);
    assert.deepEqual(replaces(), [undefined]);
  });

  for (const status of [403, 404, 409, 500])
    it(`orders without naming the predecessor if that gives status ${status}`, async () => {
      ca.answers["/newOrder"] = (payload) => [payload["replaces"] ? status : 201, {}];
      assert.equal(await (await open()).order("a.test", CHAIN), `${ca.url}/newOrder`);
      assert.deepEqual(replaces(), [ID, undefined]);
    });

  it("does not order again when it is told to wait", async () => {
    ca.answers["/newOrder"] = () => [429, { detail: "too many" }, { "Retry-After": "60" }];
    await assert.rejects((await open()).order("a.test", CHAIN), BusyAuthority);
    assert.deepEqual(replaces(), [ID]);
  });

  it("shows the subproblems of a refusal", async () => {
    const subproblems = [{ detail: "CAA forbids\na.test" }, null, { type: "urn:dns" }];
    ca.answers["/newOrder"] = () => [400, { detail: "Some were rejected", subproblems }];
    await assert.rejects((await open()).order("a.test", ""), {
      message: "Some were rejected: CAA forbids a.test: urn:dns",
    });
  });

  it("shows the error of a challenge that is still pending, and has it checked again", async () => {
    const error = { detail: "could not connect" };
    const challenge = { type: "http-01", status: "pending", url: `${ca.url}/challenge`, error };
    ca.answers["/order"] = () => [200, { status: "pending", authorizations: [`${ca.url}/authz`] }];
    ca.answers["/authz"] = () => [200, { status: "pending", challenges: [challenge] }];
    ca.answers["/challenge"] = () => [200, challenge];
    assert.deepEqual(await (await open()).advance(`${ca.url}/order`, "a.test", ""), {
      kind: "waiting",
      error: "could not connect",
    });
    assert.equal(ca.payloadsOf("/challenge").length, 1);
  });

  it("sends a binding only once, as it may not work again", async () => {
    let exists = false;
    ca.answers["/newAccount"] = ({ externalAccountBinding }) => {
      if (!externalAccountBinding) return [exists ? 200 : 400, {}];
      if (exists) return [403, { detail: "the binding is used up" }];
      exists = true;
      return [201, {}];
    };
    await open({ id: "k1", key: "c2VjcmV0LWtleQ" });
    await open({ id: "k1", key: "c2VjcmV0LWtleQ" });
    const bound = ca.payloadsOf("/newAccount").filter((one) => one["externalAccountBinding"]);
    assert.equal(bound.length, 1);
  });
});
