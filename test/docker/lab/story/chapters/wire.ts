import assert from "node:assert/strict";
import { Wiretap } from "../../../../lab/wiretap.ts";
import { LOGIN } from "../customer.ts";
import type { Chapter } from "../story.ts";

/** Rows, files, requests with their headers, and passwords. */
const PRIVATE = [
  "insert into orders",
  "upload [0-9]+",
  "/cgi-bin/(rows|files)",
  "[Cc]ookie: ",
  "change-me",
  LOGIN,
  Buffer.from(LOGIN).toString("base64").slice(0, 24),
];

/** Captures the LAN during the chapters. */
export function withCapture(chapters: readonly Chapter[]): Chapter {
  return (story) => {
    let wiretap: Wiretap | undefined;
    before(async () => void (wiretap = await Wiretap.open(story.team.site.lan, PRIVATE)));
    after(() => wiretap?.[Symbol.asyncDispose]());
    for (const chapter of chapters) chapter(story);
    describe("the LAN", () => {
      it("has carried no row, file, cookie or password in plain text", async () => {
        assert.deepEqual(await wiretap?.take(), []);
      });
    });
  };
}
