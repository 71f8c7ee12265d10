/** The swarm's label for its backups. Without it, the default schedule applies. An empty value switches backups off. */
export const SWARM_SCHEDULE_LABEL = "skep.backup.schedule";

/** Values of that label which the API accepts beside cron expressions, and never returns. */
export const SCHEDULE_WORDS = { off: "off", default: "default" } as const;

export const BACKUPS_OFF_COMMAND = `swarm update --backup-schedule ${SCHEDULE_WORDS.off}`;
export const BACKUPS_ON_COMMAND = `swarm update --backup-schedule ${SCHEDULE_WORDS.default}`;
