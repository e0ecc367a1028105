/* Criterion starts libgit2 in the process of every test, and libgit2 then parses all of the system's CA certificates.
 * That takes longer than most tests. Only the diffs of <criterion/new/assert.h> need it, and no test uses them. */
int git_libgit2_init(void);

int git_libgit2_init(void)
{
    return 1;
}
