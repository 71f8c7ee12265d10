import assert from "node:assert/strict";
import { DraftStore } from "../../dashboard/core/draft-store.ts";
import { CONFLICT_START, mergeText } from "../../dashboard/core/merge-text.ts";

describe("a merge of a draft with a later deployment", () => {
  const lines = (letters: string): string => letters.split("").join("\n");
  const merged = (base: string, mine: string, theirs: string): string =>
    mergeText(lines(base), lines(mine), lines(theirs)).replaceAll("\n", "");

  it("has the changes of both sides", () => {
    assert.equal(merged("abcdef", "XabcdEf", "aBcdefY"), "XaBcdEfY");
    assert.equal(merged("abc", "aXc", "aXc"), "aXc");
    assert.equal(merged("abcd", "bcd", "abc"), "bc");
  });

  it("marks lines that both have changed, and adjacent ones, as Git does", () => {
    assert.equal(merged("abcd", "aBcd", "abCd"), `a${CONFLICT_START}Bc=======bC>>>>>>> deployedd`);
    assert.equal(merged("abcd", "aXd", "abYd"), `a${CONFLICT_START}X=======bY>>>>>>> deployedd`);
  });
});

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
