import assert from "node:assert/strict";
import { DOMAIN } from "../../../../lab/team.ts";
import { LOGIN } from "../customer.ts";
import type { Story } from "../story.ts";

/** Gives the site a password, once. All later chapters check that it stays. */
export function password(story: Story): void {
  describe("a password", () => {
    it("keeps strangers out from now on", async () => {
      await story.type(`echo 'user = "${LOGIN}"' >>~/.curlrc && echo '${LOGIN}' >~/users.txt`);
      await story.type("swarm secret create customers ~/users.txt");
      const said = await story.type(`${story.up} --https-option web.password=customers`);
      assert.ok(said.includes(`https://${DOMAIN} ready`), said);
      story.hasPassword = true;
      await story.assertAllIsWell();
    });
  });
}
