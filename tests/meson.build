foreach folder : ['lib/c', 'fake', 'unit', 'sim', 'threads', 'fuzz', 'client']
    if fs.exists(folder / 'meson.build')
        subdir(folder)
    endif
endforeach

test('layers', find_program('layers/check.py'), suite: 'layers')
test('names', find_program('layers/names.py'), suite: 'layers')
