foreach folder : ['lib/c', 'fake', 'unit', 'sim', 'threads', 'fuzz', 'client']
    if fs.exists(folder / 'meson.build')
        subdir(folder)
    endif
endforeach
