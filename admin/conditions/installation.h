/* installation -- how a member was set up, which decides the commands that operate it. */
#ifndef ORLOP_ADMIN_CONDITIONS_INSTALLATION_H
#define ORLOP_ADMIN_CONDITIONS_INSTALLATION_H

/* The chart sets it in its pods, for the member and for the tools. */
#define INSTALLATION_CHART_VARIABLE "ORLOP_CHART_NAMESPACE"

/* The numbers are sent in reports. */
enum installation_kind { INSTALLED_BY_HAND, INSTALLED_BY_INIT, INSTALLED_BY_CHART, INSTALLED_EMBEDDED, INSTALLED_ETCD };
enum { INSTALLATION_KINDS = INSTALLED_ETCD + 1 };

struct installation { /* borrowed; NULL or "": unknown */
    enum installation_kind kind;
    const char *place; /* the chart's namespace, or the data directory of an embedded member */
    const char *pod;   /* of the chart: one that runs */
};

extern const struct installation installation_by_init;

const char *installation_name(enum installation_kind kind); /* for the reference, such as "by hand" */

#endif
