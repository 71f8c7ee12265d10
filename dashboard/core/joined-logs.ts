/** How the page asks its server for the logs of several services: as for one, with their IDs separated by commas. */

/** The most services in one request, each of which costs a request to swarmd. */
export const JOINED_LOGS_MAX = 50;

/** The parameter of the query that marks such a request. */
export const JOINED = "joined";
