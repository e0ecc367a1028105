/* page -- serves the files of page/, which are built into the program. They load nothing from other servers, and
 * the Content-Security-Policy forbids it. */
#ifndef ORLOP_SERVER_DASHBOARD_PAGE_H
#define ORLOP_SERVER_DASHBOARD_PAGE_H

#include "server/net/http/http.h"

/* / and /dashboard, and /dashboard/FILE. False: another path. */
bool dashboard_page(struct http_request *r);

#endif
