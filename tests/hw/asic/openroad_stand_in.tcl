#!/usr/bin/env tclsh
# Stands in for OpenROAD, so that our scripts run without it. It places and routes nothing.
#
# Each of OpenROAD's commands is noted in calls.txt. The files that the flow reads get plausible
# contents. Environment variables that start with FAULT_ plant what the checks must find.

if {$argv eq "-version"} {
  puts stand-in
  exit
}

proc read_file {path} {
  set file [open $path]
  set text [read $file]
  close $file
  return $text
}

proc write_file {path text {mode w}} {
  set file [open $path $mode]
  puts $file $text
  close $file
}

proc planted {name default} {
  expr {[info exists ::env(FAULT_$name)] ? $::env(FAULT_$name) : $default}
}

proc unknown {args} {
  write_file calls.txt [join $args " "] a
  if {[lindex $args 0] eq [planted COMMAND ""]} {
    puts "\[ERROR ABC-0001\] planted"
    exit 1
  }
}

proc answer {object table} {
  proc $object {method args} "dict get {$table} \$method"
}

# Each cell as its kind, its name, and its pins.
set netlist {}
foreach {_ kind name pins} [regexp -all -inline -line {^(\w+) (\w+) \((\..*)\);} [read_file synthesised.v]] {
  lappend netlist $kind $name [lmap {_ pin} [regexp -all -inline {\.(\w+)\(} $pins] {set pin}]
}

namespace eval sta {
  proc time_sta_ui {seconds} {return $seconds}
}
namespace eval ord {
  proc get_db_block {} {return block}
}
proc sta::max_slew_violation_count {} {return 0}
answer pin {vertices vertex}
answer vertex {path_iterator paths}
answer paths {has_next 1 next path finish {}}
answer path {arrival 0}
answer block {getDbUnitsPerMicron 1000 getInsts {cell cell} getDieArea die}
answer cell {getMaster master}
answer master {getName gate getWidth 2000 getHeight 3000}
answer die {dx 10000 dy 20000}

proc all_registers {args} {
  lrepeat [expr {[regexp -all -line {\.CLK\(.*\.D\(} [read_file synthesised.v]] - [planted UNCLOCKED 0]}] pin
}
proc worst_slack {kind} {
  if {$kind eq "-max"} {
    return [planted SETUP 0]
  }
  expr {$::corner eq [planted HOLD ""] ? -0.02 : 0.02}
}
proc check_antennas {args} {planted ANTENNAS 0}
proc detailed_route_num_drvs {} {planted VIOLATIONS 0}
proc design_is_routed {} {planted IS_ROUTED 1}
proc global_route {args} {puts "Total  900  300  33.33%  0 /  0 / [planted OVERFLOW 0]"}

proc write_db {path} {write_file $path ""}
proc write_spef {path} {write_file $path ""}
proc estimate_parasitics {kind {option ""} {path estimated.spef}} {
  unknown estimate_parasitics $kind
  write_file $path ""
}
proc write_verilog {args} {file copy -force synthesised.v layout.v}

proc report_activity_annotation {} {
  puts "saif [expr {[regexp -all {\(TC } [read_file activity.saif]] - [planted UNANNOTATED 0]}]"
}
proc report_power {args} {
  foreach {group watts} {Sequential 1e-3 Combinational 2e-3 Clock 3e-3 Total 6e-3} {
    write_file power.txt "$group 0 0 0 $watts 10.0%" a
  }
}

# A clock gate has no delay, and any other cell 20 ps.
proc write_sdf {args} {
  set lines {"(TIMESCALE 1ps)"}
  foreach {kind name pins} $::netlist {
    set delay [expr {"GCLK" in $pins ? 0 : [planted DELAY 20]}]
    lappend lines "(INSTANCE $name)"
    foreach pin $pins {
      lappend lines "(INTERCONNECT driver $name/$pin (0))"
      foreach output {X Y Q QN GCLK} {
        lappend lines "(IOPATH $pin $output (::$delay))"
      }
    }
  }
  write_file layout.sdf [join $lines \n]
}

# The cells lie in one column.
proc write_def {path} {
  set lines {"DESIGN tmesh ;" "UNITS DISTANCE MICRONS 1000 ;" "COMPONENTS 0 ;"}
  foreach {kind name pins} $::netlist {
    lappend lines "- $name $kind + PLACED ( 0 [incr y 3780] ) N ;"
  }
  write_file $path [join [list {*}$lines "END COMPONENTS" "END DESIGN"] \n]
}

source [lindex $argv end]
