import assert from "node:assert/strict";
import { systemClock } from "../../../lib/clock.ts";
import { callWebhook } from "../../../lib/webhook.ts";
import { recordedChanges } from "../../../manager/changes/recorded-changes.ts";
import { make } from "../../../proto/codec.ts";
import { FakeWebhook, SECRET_PATH } from "../../fakes/webhook.ts";
import { ControlHarness } from "./harness.ts";

describe("receivers of notifications", () => {
  let harness: ControlHarness;
  let hook: FakeWebhook;
  const create = (url: string, name = "chat", heartbeat = false) => {
    const spec = { annotations: make("Annotations", { name }), heartbeat };
    return harness.api.createReceiver({ spec, url }, harness.call);
  };
  const list = async () =>
    (await harness.api.listReceivers(make("ListReceiversRequest"), harness.call)).receivers;
  const test = async () => (await harness.api.testReceiver({ ref: "chat" }, harness.call)).error;

  beforeEach(async () => {
    harness = new ControlHarness();
    hook = await new FakeWebhook().listen();
  });
  afterEach(() => {
    harness.abort.abort();
    hook.close();
  });

  it("show only the host of their URL, and cannot be mounted as a secret", async () => {
    const seen: unknown[] = [];
    harness.store.onCommit((commit) => seen.push(recordedChanges(commit)));
    const watch = harness.api
      .watch(make("WatchRequest", { includeOldObject: true }), harness.call)
      [Symbol.asyncIterator]();
    await watch.next();
    hook.statuses = [404];
    seen.push(await create(hook.url.replace("//", "//ada:s3cr3t@")), await test(), await list());
    assert.equal(harness.store.view.secret.size, 0);
    await harness.api.removeReceiver({ ref: "chat" }, harness.call);
    seen.push(await watch.next(), await watch.next(), await watch.next());
    const text = JSON.stringify(seen);
    assert.doesNotMatch(text, /s3cr3t|hooks|ada/);
    assert.ok(text.includes(hook.host));
    assert.match(text, /"action":"remove","kind":"receiver"/);
    assert.equal(hook.requests[0]?.headers.authorization, `Basic ${btoa("ada:s3cr3t")}`);
  });

  it("reject an invalid URL without quoting it, a duplicate URL, and too many receivers", async () => {
    const refused = (code: string) => ({ code, message: /^(?!.*s3cr3t)/ });
    for (const url of [
      "",
      "s3cr3t",
      "file:///s3cr3t",
      `${hook.url}\n${hook.url}`,
      hook.url + "x".repeat(2_048),
    ])
      await assert.rejects(create(url), refused("invalid"));
    await create(hook.url);
    await assert.rejects(create(hook.url, "other"), refused("exists"));
    await assert.rejects(create(`${hook.url}/2`), refused("exists"));
    for (let n = 1; n < 10; n++) await create(`${hook.url}/${n}`, "");
    await assert.rejects(create(`${hook.url}/10`, ""), refused("failed-precondition"));
  });

  it("are tested with JSON that ntfy can show, without following a redirect", async () => {
    await create(hook.url);
    hook.statuses = [307];
    assert.equal(await test(), "status 307, and redirects are not followed");
    assert.equal((await list())[0]?.delivery?.failures, 1);
    assert.equal(await test(), "");
    assert.equal((await list())[0]?.delivery?.failures, 0);
    assert.deepEqual(
      hook.requests.map(({ method, path }) => `${method} ${path}`),
      [`POST ${SECRET_PATH}`, `POST ${SECRET_PATH}`],
    );
    const { headers, body } = hook.requests[1]!;
    assert.deepEqual(
      [headers["content-type"], headers["x-template"], headers["x-message"]],
      ["application/json", "yes", "{{.text}}"],
    );
    assert.match((JSON.parse(body) as { text: string }).text, /TEST/);
  });

  it("get a plain GET as a heartbeat", async () => {
    await create(hook.url, "chat", true);
    assert.equal(await test(), "");
    assert.deepEqual(
      hook.requests.map(({ method, body }) => [method, body]),
      [["GET", ""]],
    );
  });

  it("fail with a code if they do not answer", async () => {
    const { signal } = harness.call;
    hook.statuses = [0];
    const hasty = { after: (_: number, fire: () => void) => systemClock.after(30, fire) };
    assert.equal(await callWebhook(hook.url, "{}", hasty, signal), "no reply within 8 s");
    const withTls = hook.url.replace("http:", "https:");
    assert.match(await callWebhook(withTls, "{}", systemClock, signal), /^no reply \(\w+\)$/);
  });
});
