import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { CONTENT_POLICY, page } from "../../tools/demo/page.ts";

describe("the demo's page", () => {
  const replica = { task: "web.3.x9j2", node: "worker1", release: "2" };

  it("shows the responding task, its node and the other addresses", () => {
    const html = page(replica, "127.0.0.1:8080", ["127.0.0.2:8080"]);
    for (const words of [">web.3<", ">worker1<", ">2<", 'href="http://127.0.0.2:8080/"'])
      assert.ok(html.includes(words), words);
  });

  it("escapes untrusted text", () => {
    const evil = `"><script>alert('x')</script>&`;
    const html = page({ task: evil, node: evil, release: evil }, evil, [evil]);
    assert.ok(!html.includes("<script>alert"));
    assert.ok(html.includes("&quot;&gt;&lt;script&gt;alert(&#39;x&#39;)&lt;/script&gt;&amp;"));
  });

  it("allows only its own script", () => {
    const [, script = ""] = /<script>([^]*)<\/script>/.exec(page(replica, "", [])) ?? [];
    const hash = createHash("sha256").update(script).digest("base64");
    assert.ok(CONTENT_POLICY.includes(`script-src 'sha256-${hash}'`));
    assert.ok(CONTENT_POLICY.startsWith("default-src 'none'"));
  });
});
