/* The rows of the catalogue, in the form that catalogue.h describes. */
#include "admin/conditions/entries/service.inc"
#include "admin/conditions/entries/resources.inc"
#include "admin/conditions/entries/settings.inc"
#include "admin/conditions/entries/backup.inc"
#include "admin/conditions/entries/outside.inc"
#include "admin/conditions/entries/start.inc"
#include "admin/conditions/entries/recovery.inc"
#include "admin/conditions/entries/host.inc"
