/**
 * Skep 0.6.0 keeps the password and IP allowlist of a removed site (a domain or path) only in its stack's record, which
 * forgets old services. This copies them to the record of the site's domain, once all managers can store them there.
 */
import { canSwitchBackupsOff as areManagersUpgraded } from "../../model/backup-schedule.ts";
import {
  formerSiteOf,
  hasUnrecordedSites,
  isProtected,
  servedSites,
  serves,
} from "../../model/former-sites.ts";
import { removedServices } from "../../model/sites.ts";
import type { FormerSite } from "../../proto/generated.ts";
import { writeFormerSites } from "../store/left-behind.ts";
import type { Conversion } from "./conversion.ts";

export const removedSites: Conversion = {
  name: "removed sites",
  kind: "stack",
  watches: "node",
  pending(view) {
    const ids = [...view.stack.keys("unrecordedSites")];
    return ids.length > 0 && areManagersUpgraded(view.node.all()) ? ids : [];
  },
  convert(tx, id) {
    const { view } = tx;
    const stack = view.stack.get(id);
    if (!stack || !hasUnrecordedSites(stack)) return;
    const latestFirst = removedServices(view.stack.all())
      .map(({ spec }) => spec)
      .filter(isProtected);
    const lists = new Map<string, readonly FormerSite[]>();
    for (const site of stack.removed.filter(isProtected).flatMap(servedSites)) {
      const { name, path } = site;
      const list = lists.get(name) ?? view.siteCertificate.get(name)?.formerSites ?? [];
      const isServed = [...view.service.by("site", name)].some(({ spec }) => serves(spec, site));
      const last = latestFirst.find((spec) => serves(spec, site));
      if (last && !isServed && !list.some((one) => one.path === path))
        lists.set(name, [...list, formerSiteOf(path, "", last)]);
    }
    for (const [name, list] of lists) writeFormerSites(tx, name, list);
    tx.update("stack", { ...stack, areSitesRecorded: true });
  },
};
