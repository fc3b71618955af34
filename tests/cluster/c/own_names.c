/* Linked into a program, these functions of the same names as ISA-L's end it if the library calls them. */
#include <stdlib.h>

#define OWN(name) \
    void name(void) { abort(); }
OWN(gf_inv)
OWN(gf_mul)
OWN(gf_vect_mul_init)
OWN(gf_gen_cauchy1_matrix)
OWN(gf_invert_matrix)
OWN(ec_init_tables)
OWN(ec_encode_data)
