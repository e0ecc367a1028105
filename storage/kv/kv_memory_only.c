#include "storage/kv/kv_memory_only.h"

static _Thread_local bool is_on;

void kv_memory_only_set(bool on)
{
    is_on = on;
}

bool kv_memory_only_is_on(void)
{
    return is_on;
}
