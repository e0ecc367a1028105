/* page -- the dashboard as a browser gets it: the files of page/, which are built into the program.
 * They ask for nothing that another server has, and a browser is told to refuse that. */
#ifndef ORLOP_SERVER_DASHBOARD_PAGE_H
#define ORLOP_SERVER_DASHBOARD_PAGE_H

#include "server/net/http/http.h"

/* / and /dashboard, and /dashboard/FILE. False: another path. */
bool dashboard_page(struct http_request *r);

#endif
