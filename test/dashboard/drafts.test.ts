import assert from "node:assert/strict";
import { DraftStore } from "../../dashboard/core/draft-store.ts";

describe("stored drafts", () => {
  let stored = "";
  const draftOf = (text: string) => ({
    files: [{ text }],
    others: ["private"],
    variables: "A=private",
  });
  function openAs(user: string) {
    const storage = {
      getItem: () => stored,
      setItem: (_: string, text: string) => void (stored = text),
    };
    const store = new DraftStore(() => storage);
    store.openAs(user);
    return store;
  }

  it("are restored for their user only, without variables and other files", () => {
    const text = "configs:\n  a:\n    content: x\nsecrets: {}";
    openAs("ann").set("shop", draftOf(text));
    const draft = { files: [{ text }], others: [], variables: "" };
    assert.deepEqual(openAs("ann").get("shop"), { draft, isPartial: true });
    assert.equal(openAs("bob").get("shop"), undefined);
    assert.doesNotMatch(stored, /shop/);
  });

  it("leave out a file with the content of a secret", () => {
    for (const text of [
      "secrets: { a: { content: private } }",
      "configs:\n\nsecrets:\n  a:\n    content: private",
    ]) {
      openAs("ann").set("shop", draftOf(text));
      assert.doesNotMatch(stored, /private/);
    }
  });
});
